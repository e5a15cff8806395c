package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/retryshare"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// This file connects the members' retry budgets to the fleet's, as package gossip does.

const (
	// tokenPoll is how often a simulated retry looks for the aggregators' reply. A real retry proceeds
	// as soon as that arrives.
	tokenPoll = 10 * time.Millisecond

	// maxTokenWait is how long it waits for the reply, as in package call.
	maxTokenWait = 250 * time.Millisecond
)

// Account returns the member's retry budget for the i-th service, or nil if it has none.
func (m *Member) Account(i int) *budget.Budget {
	if i < len(m.clients) {
		if c, ok := m.clients[i].(*libraryClient); ok {
			return c.account
		}
	}
	return nil
}

// budgetShare is a member's share of the retry budget for a service.
type budgetShare struct {
	*retryshare.Share
	quota string
}

// joinBudget makes an account part of the fleet's retry budget for a service.
func (m *Member) joinBudget(service string, a *budget.Budget) {
	w, node := m.w, m.node
	share := retryshare.New(m.local(w.now), a, func() {
		w.After(0, func() {
			if m.alive && m.node == node && !m.paused(w) {
				m.apply(w, node.Ask(m.local(w.now), m.budgetReports((*retryshare.Share).Urgent)...))
			}
		})
	})
	m.budgets = append(m.budgets, budgetShare{share, member.BudgetName(service)})
	slices.SortFunc(m.budgets, func(a, b budgetShare) int { return strings.Compare(a.quota, b.quota) })
}

func (m *Member) setBudgetRoster(r *member.Roster) {
	for _, b := range m.budgets {
		b.SetMembership(m.local(m.w.now), r.Len(), r.BudgetAggregators(b.quota))
	}
}

func (m *Member) budgetReports(report func(*retryshare.Share, time.Duration) (quota.Report, bool)) (rows []wire.QuotaRow) {
	for _, b := range m.budgets {
		if r, ok := report(b.Share, m.local(m.w.now)); ok {
			rows = append(rows, wire.QuotaRow{Name: b.quota, Report: r})
		}
	}
	return rows
}

func (m *Member) applyBudgetLevels(levels []member.Level) {
	for _, l := range levels {
		for _, b := range m.budgets {
			if b.quota == l.Quota {
				b.Apply(m.local(m.w.now), l.Aggregator, l.Allocation)
			}
		}
	}
}

// tokenRequest is a retry's request to the aggregators.
type tokenRequest struct {
	replied <-chan struct{}
	until   time.Duration
}

func (t *callState) wanted() budget.Retry { return t.Wanted(&t.view, false) }

// payLocally reports whether the next attempt is paid for, or the fleet may still pay.
func (c *libraryClient) payLocally(a *Attempt) bool {
	t := &a.state
	if t.Sent == 0 {
		return true
	}
	ok := t.Pay(c.now(), c.account, t.wanted(), c.random())
	if t.Denied == nil && t.Token.Source() == budget.Free {
		c.counts().FreeRetries++
	}
	return ok
}

// payFromFleet asks the fleet for a token if the local bucket had none.
func (c *libraryClient) payFromFleet(a *Attempt) progress {
	t := &a.state
	switch {
	case t.Denied == nil:
		return completed
	case c.account.InOutage() || c.shared.Mode() == inspect.RetryNone:
		t.Denied, t.Deferable = call.ErrRetriesOff, false
		return undecided
	}
	t.request.until = c.now() + min(maxTokenWait, (c.timeLeft(a)-t.view.Latency)/2)
	return c.borrow(a)
}

// borrow takes a token that the fleet has granted, or else asks for one.
func (c *libraryClient) borrow(a *Attempt) progress {
	t, now := &a.state, c.now()
	if token, ok := c.account.Take(now, t.wanted(), c.random()); ok {
		t.Token, t.Denied = token, nil
		return completed
	}
	if t.request.replied = c.account.Request(now, t.wanted()); t.request.replied == nil {
		t.Deferable = t.Deferable || t.limits.TokenWait > 0 && c.account.MayDefer(now)
		return undecided
	}
	return c.awaitReply(a)
}

// awaitReply waits for the aggregators, and falls back on the budget's reserve.
func (c *libraryClient) awaitReply(a *Attempt) progress {
	t, now := &a.state, c.now()
	select {
	case <-t.request.replied:
		return c.borrow(a)
	default:
	}
	if now < t.request.until && c.timeLeft(a) > 0 {
		return c.sleep(a, min(tokenPoll, t.request.until-now), (*libraryClient).awaitReply)
	}
	if token, ok := c.account.TakeReserve(now, t.wanted()); ok {
		t.Token, t.Denied = token, nil
		return completed
	}
	return undecided
}

// reportWithheld tells the cluster of a retry that was not made for lack of a token.
func (c *libraryClient) reportWithheld(a *Attempt, why error) {
	t := &a.state
	if why != call.ErrBudgetExhausted {
		return
	}
	if t.retryAt >= 0 {
		c.eps[t.retryAt].Denied()
	}
	if c.account.Pooled() {
		c.account.Deny(t.wanted())
	}
}
