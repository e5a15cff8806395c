package gossip

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/retryshare"
)

// This file connects the retry budgets of this process to those of the fleet.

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
