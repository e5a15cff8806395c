package gossip

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/retryshare"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// This file connects the retry budgets of this process to those of the fleet.

// budgetShare is this process's share of the retry budget for a service.
type budgetShare struct {
	*retryshare.Share
	quota string // its name in reports
}

// budgetReport is the method of a share that makes a report.
type budgetReport func(*retryshare.Share, time.Duration) (quota.Report, bool)

// joinBudget connects the budget of a service, once the service has one.
func (d *driver) joinBudget(now time.Duration, s *usedService) {
	if s.budget != nil {
		return
	}
	if account, ok := s.svc.Attached(budget.Key{}).(*budget.Budget); ok {
		s.budget = &budgetShare{retryshare.New(now, account, d.c.asks.Notify), member.BudgetName(s.name)}
		d.meetBudget(now, s)
	}
}

// meetBudget tells the share of a service who takes part in the budget.
func (d *driver) meetBudget(now time.Duration, s *usedService) {
	if b := s.budget; b != nil {
		b.SetMembership(now, d.sharers.BudgetSharers(d.c.name), d.sharers.BudgetAggregators(b.quota))
	}
}

// leaveBudget makes the budget of a service follow local rules, because nothing drives its share any more.
func leaveBudget(now time.Duration, s *usedService) {
	if s.budget != nil {
		s.budget.SetMembership(now, 1, nil)
	}
}

// budgetReports returns what this process has to say about its budgets: in a tick, or since a retry waits.
func (d *driver) budgetReports(now time.Duration, report budgetReport) (rows []wire.QuotaRow) {
	for _, s := range d.used.All() {
		if d.joinBudget(now, s); s.budget == nil {
			continue
		}
		if r, ok := report(s.budget.Share, now); ok {
			rows = append(rows, wire.QuotaRow{Name: s.budget.quota, Report: r})
		}
	}
	return rows
}

// passBudgetLevels passes on what the stewards have answered about budgets.
func (d *driver) passBudgetLevels(now time.Duration, levels []member.Level) {
	for _, s := range d.used.All() {
		for _, l := range levels {
			if b := s.budget; b != nil && l.Quota == b.quota {
				b.Apply(now, l.Aggregator, l.Allocation)
			}
		}
	}
}
