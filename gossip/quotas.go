package gossip

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/quota/retryshare"
)

// This file connects this process's shares of quotas and retry budgets to their aggregators.

// share is this process's share of a quota, as the driver sees it. The only implementation, under
// internal/quota, documents the methods. The interface keeps that code out of programs that use no
// quotas.
type share interface {
	limits.Quota
	Enforced() bool
	OnUrgent(f func())
	SetMembership(now time.Duration, live, missing int, aggregators []string)
	Apply(now time.Duration, by string, a quota.Allocation)
	Tick(now time.Duration) (quota.Report, bool)
	Urgent(now time.Duration) (quota.Report, bool)
}

// heldShare is a share that remembers when it has last rejected a call and made one wait. The console
// needs those times, and the share itself has only totals.
type heldShare struct {
	share

	mu      sync.Mutex
	sums    limits.Sums // as of the last tick
	history limits.History
}

// Tick notes which totals have grown, and returns the report of the share.
func (h *heldShare) Tick(now time.Duration) (quota.Report, bool) {
	if h.Enforced() {
		h.noteState(new(h.Explain(now)))
	}
	return h.share.Tick(now)
}

func (h *heldShare) noteState(s *limits.State) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.Sums.Denied > h.sums.Denied {
		h.history.DeniedAt = time.Now()
	}
	if s.Waiting > 0 || s.Sums.Waited > h.sums.Waited {
		h.history.WaitedAt = time.Now()
	}
	h.sums = s.Sums
}

// QuotaHistories returns the history of each quota in use, by its name.
func (c *cluster) QuotaHistories() map[string]limits.History {
	all := map[string]limits.History{}
	for _, h := range c.allShares() {
		h.mu.Lock()
		all[h.Name()] = h.history
		h.mu.Unlock()
	}
	return all
}

func (c *cluster) HoldQuota(name string, create func() limits.Quota) (q limits.Quota, done func()) {
	h, done, full := hold(c, &c.shares, name, func() *heldShare {
		q := create().(share)
		q.OnUrgent(c.urgentReport.Notify)
		now := clock.Now()
		// Read the roster directly: the driver may not have seen members that were just joined.
		setQuotaMembers(now, q, c.rosterOf(c.roster.Members(), c.roster.Missing(now)))
		return &heldShare{share: q}
	})
	if h != nil {
		return h.share, done
	}
	if !full {
		return nil, done
	}
	if c.refusedQuotas.Add(1) == 1 {
		c.cfg.Logger.Warn("gossip: too many quotas are in use, so this one and any further ones are enforced locally only: "+
			"close limiters that are no longer used, and give those for the same quota the same name", "quota", name, "in_use", member.MaxUsed)
	}
	return nil, done
}

func (c *cluster) CoordQuotas() []limits.Quota {
	all := []limits.Quota{}
	for _, q := range c.allShares() {
		all = append(all, q.share)
	}
	return all
}

// allShares returns this process's shares of quotas, sorted by name.
func (c *cluster) allShares() []*heldShare { return held(c, &c.shares) }

func setQuotaMembers(now time.Duration, q share, r *member.Roster) {
	live, missing, aggregators := r.Sharers(q.Name())
	q.SetMembership(now, live, missing, aggregators)
}

// reports returns this process's reports on its quotas and retry budgets, sorted by name, either
// for a tick or urgently because a call is waiting.
func (d *driver) reports(now time.Duration, report func(*heldShare, time.Duration) (quota.Report, bool), budget budgetReport) []wire.QuotaRow {
	rows := d.budgetReports(now, budget)
	for _, q := range d.c.allShares() {
		if r, ok := report(q, now); ok {
			rows = append(rows, wire.QuotaRow{Name: q.Name(), Report: r})
		}
	}
	slices.SortStableFunc(rows, func(a, b wire.QuotaRow) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(rows, func(a, b wire.QuotaRow) bool { return a.Name == b.Name }) // a message cannot repeat a name
}

// sendUrgentReports reports to the aggregators on the quotas for which a call is waiting.
func (d *driver) sendUrgentReports(now time.Duration) {
	if rows := d.reports(now, (*heldShare).Urgent, (*retryshare.Share).Urgent); len(rows) > 0 {
		d.applyBetweenTicks(now, d.node.Ask(now, rows...))
	}
}

// applyAllocations passes the aggregators' allocations to the quotas and retry budgets.
func (d *driver) applyAllocations(now time.Duration, out *member.Output) {
	if len(out.Levels) == 0 {
		return
	}
	d.applyBudgetAllocations(now, out.Levels)
	for _, q := range d.c.allShares() {
		for _, l := range out.Levels {
			if l.Quota == q.Name() {
				q.Apply(now, l.Aggregator, l.Allocation)
			}
		}
	}
}

// keepQuotaShares limits each quota to this process's share when the driver stops, by counting all
// other members as missing.
func (d *driver) keepQuotaShares(now time.Duration) {
	for _, q := range d.c.allShares() {
		live, missing, _ := d.membership.Sharers(q.Name())
		q.SetMembership(now, 1, live-1+missing, nil)
	}
}

// budgetShare is this process's share of the retry budget for a service.
type budgetShare struct {
	*retryshare.Share
	quota string // the budget's name in quota reports
}

// budgetReport is the Share method that produces a report: Tick or Urgent.
type budgetReport func(*retryshare.Share, time.Duration) (quota.Report, bool)

// joinBudget connects a service's retry budget to the cluster, once the service has one.
func (d *driver) joinBudget(now time.Duration, s *usedService) {
	if s.budget != nil {
		return
	}
	if bucket := s.svc.Bucket(); bucket != nil {
		s.budget = &budgetShare{retryshare.New(now, bucket, d.c.urgentReport.Notify), member.BudgetName(s.name)}
		d.setBudgetMembers(now, s)
	}
}

// setBudgetMembers updates the members and aggregators of a service's shared retry budget.
func (d *driver) setBudgetMembers(now time.Duration, s *usedService) {
	if b := s.budget; b != nil {
		b.SetMembership(now, d.membership.BudgetSharers(d.c.name), d.membership.BudgetAggregators(b.quota))
	}
}

// leaveBudget returns a service's retry budget to local rules when the driver stops updating it.
func leaveBudget(now time.Duration, s *usedService) {
	if s.budget != nil {
		s.budget.SetMembership(now, 1, nil)
	}
}

// budgetReports returns this process's reports on its retry budgets, either for a tick or urgently
// because a retry is waiting.
func (d *driver) budgetReports(now time.Duration, report budgetReport) (rows []wire.QuotaRow) {
	for _, s := range d.used.All() {
		d.joinBudget(now, s)
		if s.budget == nil {
			continue
		}
		if r, ok := report(s.budget.Share, now); ok {
			rows = append(rows, wire.QuotaRow{Name: s.budget.quota, Report: r})
		}
	}
	return rows
}

// applyBudgetAllocations passes the aggregators' allocations to the retry budgets.
func (d *driver) applyBudgetAllocations(now time.Duration, levels []member.Level) {
	for _, s := range d.used.All() {
		for _, l := range levels {
			if b := s.budget; b != nil && l.Quota == b.quota {
				b.Apply(now, l.Aggregator, l.Allocation)
			}
		}
	}
}
