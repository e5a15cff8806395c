package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/retryshare"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// This file connects the members' retry budgets to the fleet's, as package gossip does.

// tokenWait is how long a simulated retry waits for the aggregators to grant a token. A real retry
// proceeds as soon as the grant arrives, and waits longer if it does not.
const tokenWait = 10 * time.Millisecond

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

// pendingToken is a retry whose token is requested from the fleet after its backoff delay.
type pendingToken struct {
	want    budget.Retry
	granted <-chan struct{}
}

// requestAfter requests a retry's token from the fleet once the backoff delay has passed.
func (c *libraryClient) requestAfter(backoff time.Duration, want budget.Retry) *pendingToken {
	u := &pendingToken{want: want}
	c.m.w.After(backoff, func() { u.granted = c.account.Request(c.m.local(c.m.w.now), want) })
	return u
}

// takePendingToken takes the token for such a retry, as package retry does. It reports whether the
// retry may be sent.
func (c *libraryClient) takePendingToken(now time.Duration, t *callState) bool {
	u := t.pendingToken
	t.pendingToken = nil
	token, ok := c.account.Take(now, u.want, c.random())
	if !ok && u.granted != nil {
		select {
		case <-u.granted:
		default:
			token, ok = c.account.TakeReserve(now, u.want)
		}
	}
	if !ok {
		c.account.Deny(u.want)
		c.eps[t.to].Denied()
		return false
	}
	t.tries.Paid(token)
	return true
}
