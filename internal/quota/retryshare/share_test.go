package retryshare_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/retryshare"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// fleet connects accounts to three pools without a network.
type fleet struct {
	now      time.Duration
	seq      uint64
	cutOff   bool
	pools    []*quota.RetryPool
	accounts []*budget.Budget
	shares   map[string]*retryshare.Share
}

var stewards = []string{"a", "b", "c"}

func newFleet(members int, rules budget.Rules) *fleet {
	f := &fleet{now: time.Hour, shares: map[string]*retryshare.Share{}}
	for range stewards {
		f.pools = append(f.pools, quota.NewRetryPool(f.now))
	}
	for i := range members {
		a := budget.New(f.now, rules, upstream.NewService("svc"))
		s := retryshare.New(f.now, a, func() {})
		s.SetMembership(f.now, members, stewards)
		f.accounts, f.shares[fmt.Sprint(i)] = append(f.accounts, a), s
	}
	f.tick()
	return f
}

func (f *fleet) send(member string, r quota.Report) {
	if f.seq++; f.cutOff {
		return
	}
	for i, p := range f.pools {
		if p.Report(f.now, member, 1, f.seq, r); r.Urgent {
			a, _ := p.Allocate(f.now, member)
			f.shares[member].Apply(f.now, stewards[i], a)
		}
	}
}

func (f *fleet) tick() {
	f.now += quota.Tick
	for i := range f.accounts {
		if r, news := f.shares[fmt.Sprint(i)].Tick(f.now); news {
			f.send(fmt.Sprint(i), r)
		}
	}
	for i, p := range f.pools {
		if !f.cutOff {
			p.Tick(f.now, func(member string, a quota.Allocation) { f.shares[member].Apply(f.now, stewards[i], a) })
		}
	}
}

// retries returns how many of n retries a member can pay for now.
func (f *fleet) retries(member, n int) (paid int) {
	a, name := f.accounts[member], fmt.Sprint(member)
	for range n {
		_, ok := a.Take(f.now, budget.Retry{}, 0.999)
		if !ok && a.Request(f.now, budget.Retry{}) != nil {
			if r, urgent := f.shares[name].Urgent(f.now); urgent {
				f.send(name, r)
			}
			_, ok = a.Take(f.now, budget.Retry{}, 0.999)
		}
		if ok {
			paid++
		} else {
			a.Deny(budget.Retry{})
		}
	}
	return paid
}

func TestBurstDoesNotGrowWithFleet(t *testing.T) {
	for _, members := range []int{2, 3, 10, 300} {
		f, paid := newFleet(members, budget.Rules{}), 0
		for i := range members {
			paid += f.retries(i, 30)
		}
		if paid < 14 || paid > 18 {
			t.Errorf("%d members paid for %d retries at once, want about 16", members, paid)
		}
	}
}

func TestMemberSpendsWhatOthersEarn(t *testing.T) {
	const members, ticks = 20, 200
	f, paid := newFleet(members, budget.Rules{Ratio: 0.1, BaseRate: -1}), 0
	for range ticks {
		for _, a := range f.accounts {
			a.FirstAttempt(f.now, inspect.RetryAll)
		}
		paid += f.retries(0, 5)
		f.tick()
	}
	if earned := members * ticks / 10; paid < earned*8/10 || paid > earned+16 {
		t.Errorf("one member paid for %d retries; the fleet has earned %d", paid, earned)
	}
	if books := f.accounts[0].Totals(); books.Balance() != f.accounts[0].Balance() || books.Borrowed == 0 {
		t.Errorf("the balance is %v, and the books are %+v", f.accounts[0].Balance(), books)
	}
}

func TestCutOffMemberUsesItsOwnBucket(t *testing.T) {
	f := newFleet(30, budget.Rules{})
	f.cutOff = true
	if paid := f.retries(0, 1); paid != 0 {
		t.Fatalf("%d retries were paid for before the stewards had failed to answer", paid)
	}
	f.tick()
	if paid := f.retries(0, 30); paid != budget.CreditBurst {
		t.Errorf("a member that is cut off paid for %d retries, want %d", paid, budget.CreditBurst)
	}
	f.cutOff = false
	for range 6 * time.Second / quota.Tick {
		f.tick()
	}
	if !f.accounts[0].Pooled() || f.retries(0, 1) != 1 {
		t.Error("the member has not returned to the fleet's budget")
	}
}

func TestDeferralsAreLimitedInEachShortage(t *testing.T) {
	deferred := func(f *fleet) (n int) {
		for range 100 {
			if f.now += time.Second; f.accounts[0].MayDefer(f.now) {
				n++
			}
		}
		return n
	}
	f := newFleet(10, budget.Rules{})
	for range 2 {
		if got := deferred(f); got != budget.CreditBurst {
			t.Errorf("%d retries were deferred in a lasting shortage, want %d", got, budget.CreditBurst)
		}
		f.now += time.Minute
	}
	if got := deferred(newFleet(10, budget.Rules{PerSecond: 50})); got != 0 {
		t.Errorf("%d retries were deferred under a hard limit, want none", got)
	}
}

func TestIdleMemberReportsOnceASecond(t *testing.T) {
	f := newFleet(3, budget.Rules{MaxMembers: 3})
	const ticks = int(10 * time.Minute / quota.Tick)
	before := f.seq
	for range ticks {
		f.tick()
	}
	if n := f.seq - before; n == 0 || n > 3*600+3 {
		t.Errorf("three idle members have sent %d reports in 600 s", n)
	}
}
