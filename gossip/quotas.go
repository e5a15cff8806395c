package gossip

import (
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/quota/retryshare"
)

// share is this process's part in a quota, as the driver sees it. Package turns has the only kind, and says what the methods do. It
// is not named here, so that a member without quotas does not link it.
type share interface {
	limits.Quota
	OnUrgent(f func())
	SetMembership(now time.Duration, live, missing int, stewards []string)
	Apply(now time.Duration, by string, a quota.Allocation)
	Tick(now time.Duration) (quota.Report, bool)
	Urgent(now time.Duration) (quota.Report, bool)
}

func (c *cluster) HoldQuota(name string, create func() limits.Quota) (q limits.Quota, done func()) {
	q, done, full := hold(c, &c.shares, name, func() share {
		q := create().(share)
		q.OnUrgent(c.asks.Notify)
		now := clock.Now()
		meet(now, q, c.rosterOf(c.roster.Members(), c.roster.Missing(now))) // the driver may not have heard of those whom this process has just joined
		return q
	})
	if full && c.refusedQuotas.Add(1) == 1 {
		c.cfg.Logger.Warn("gossip: too many quotas are in use, so this process keeps to this one and to any further ones by itself: "+
			"close limiters that are no longer used, and give those for the same quota the same name", "quota", name, "in_use", member.MaxUsed)
	}
	return q, done
}

func (c *cluster) CoordQuotas() []limits.Quota {
	all := []limits.Quota{}
	for _, q := range c.allShares() {
		all = append(all, q)
	}
	return all
}

// allShares returns this process's parts in quotas, by name.
func (c *cluster) allShares() []share { return held(c, &c.shares) }

func meet(now time.Duration, q share, r *member.Roster) {
	live, missing, stewards := r.Sharers(q.Name())
	q.SetMembership(now, live, missing, stewards)
}

// reports returns what this process has to say about its quotas and retry budgets, by name: in a tick, or
// since a call waits.
func (d *driver) reports(now time.Duration, report func(share, time.Duration) (quota.Report, bool), budget budgetReport) []wire.QuotaRow {
	rows := d.budgetReports(now, budget)
	for _, q := range d.c.allShares() {
		if r, ok := report(q, now); ok {
			rows = append(rows, wire.QuotaRow{Name: q.Name(), Report: r})
		}
	}
	slices.SortStableFunc(rows, func(a, b wire.QuotaRow) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(rows, func(a, b wire.QuotaRow) bool { return a.Name == b.Name }) // a message cannot repeat a name
}

// askStewards reports about the quotas for which a call waits.
func (d *driver) askStewards(now time.Duration) {
	if rows := d.reports(now, share.Urgent, (*retryshare.Share).Urgent); len(rows) > 0 {
		d.carryOut(now, d.node.Ask(now, rows...))
	}
}

// passLevels passes on what the stewards have answered.
func (d *driver) passLevels(now time.Duration, out *member.Output) {
	if len(out.Levels) == 0 {
		return
	}
	d.passBudgetLevels(now, out.Levels)
	for _, q := range d.c.allShares() {
		for _, l := range out.Levels {
			if l.Quota == q.Name() {
				q.Apply(now, l.Aggregator, l.Allocation)
			}
		}
	}
}

// keepPart leaves each quota of this process its part of the limit, now that it does not hear the others any more.
func (d *driver) keepPart(now time.Duration) {
	for _, q := range d.c.allShares() {
		live, missing, _ := d.sharers.Sharers(q.Name())
		q.SetMembership(now, 1, live-1+missing, nil)
	}
}
