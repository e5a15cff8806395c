package call

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// fakeCluster is the cluster of a budget. It logs what it is told.
type fakeCluster struct {
	coord.Service
	coord.Coordinator
	size       coord.ClusterSize
	mode       inspect.RetryMode
	began      time.Duration
	downFor    time.Duration // The shared breakers are open for this long.
	operator   bool
	grantAfter time.Duration // The fleet has tokens after this time.
	denies     bool          // Until then it denies requests, instead of leaving them unanswered.
	log        []string
}

func (c *fakeCluster) age() time.Duration              { return clock.Now() - c.began }
func (c *fakeCluster) note(event string)               { c.log = append(c.log, event) }
func (c *fakeCluster) ClusterSize() *coord.ClusterSize { return &c.size }
func (c *fakeCluster) Mode() inspect.RetryMode         { return c.mode }
func (c *fakeCluster) Held(string)                     { c.note("held") }
func (c *fakeCluster) Denied(string)                   { c.note("denied") }
func (c *fakeCluster) Deny(budget.Tokens)              { c.note("shortage") }
func (c *fakeCluster) Outage() (time.Duration, bool)   { return c.began, c.age() < c.downFor }

func (c *fakeCluster) Explain(endpoint string) inspect.Decision {
	return inspect.Decision{Endpoint: endpoint, Operator: c.operator, Reporters: 3}
}

func (c *fakeCluster) Borrow(time.Duration, budget.Tokens) bool { return c.age() >= c.grantAfter }

func (c *fakeCluster) Request(time.Duration, budget.Tokens) <-chan struct{} {
	if c.denies {
		return nil
	}
	responded := make(chan struct{})
	time.AfterFunc(c.grantAfter-c.age(), func() { close(responded) })
	return responded
}

func (c *fakeCluster) Stats(time.Duration) (f inspect.FleetBudget, asked, short uint64) {
	return inspect.FleetBudget{Members: 3}, 0, 0
}

func newBudget(r budget.Rules) (*Budget, *fakeCluster) {
	c := &fakeCluster{Service: coord.NoCluster, began: clock.Now(), grantAfter: time.Hour}
	b := &Budget{Budget: budget.New(c.began, r, c), Shared: c, Coordinator: c}
	b.Join(c)
	return b, c
}

func TestPay(t *testing.T) {
	for _, tc := range []struct {
		name   string
		burst  float64
		pooled bool
		last   attempts.Result
		limits Limits
		at     Condition
		want   bool
		denied error
		reason inspect.WaitReason
	}{
		{name: "a local token", burst: 1, last: timedOut, want: true},
		{name: "no token", burst: -1, last: unknown, denied: ErrBudgetExhausted},
		{name: "the fleet may still pay", burst: -1, pooled: true, last: unknown, want: true, denied: ErrBudgetExhausted},
		{name: "a lost request joins the backlog", burst: -1, last: timedOut, denied: ErrBudgetExhausted, reason: inspect.WaitUnavailable},
		{name: "a long poll is not lost", burst: -1, last: timedOut, limits: Limits{LongPoll: true}, denied: ErrBudgetExhausted},
		{name: "waiting would change nothing", burst: -1, last: timedOut, at: Condition{Settled: true}, denied: ErrBudgetExhausted},
		{name: "another reason stays", burst: -1, last: timedOut, at: Condition{Overloaded: true}, denied: ErrBudgetExhausted, reason: inspect.WaitConcurrencyLimit},
	} {
		b, c := newBudget(budget.Rules{Burst: tc.burst})
		if tc.pooled {
			b.Pool(0, budget.One)
		}
		s := stateAfter(&tc.limits, tc.at, tc.last)
		got := s.Pay(c.began, b.Budget, s.Wanted(&View{}, false), 0)
		if got != tc.want || s.Denied != tc.denied || s.Reason != tc.reason {
			t.Errorf("%s: got %v, %v, %v; want %v, %v, %v", tc.name, got, s.Denied, s.Reason, tc.want, tc.denied, tc.reason)
		}
	}
}

func TestRepeatedTimeoutsSuppressTheirRetries(t *testing.T) {
	for _, tc := range []struct {
		name    string
		between Count // This attempt succeeds after each repeated timeout.
		last    attempts.Result
		want    error
	}{
		{"a timeout", Count{}, timedOut, errRepeatedTimeouts},
		{"a late failure", Count{}, attempts.Result{Late: true}, errRepeatedTimeouts},
		{"another failure", Count{}, unknown, nil},
		{"other retries of timeouts succeed", Count{afterTimeout: true}, timedOut, nil},
		{"they succeed only after stalls", Count{afterTimeout: true, afterStall: true}, timedOut, errRepeatedTimeouts},
	} {
		b, _ := newBudget(budget.Rules{})
		for range 20 {
			l := Loop{Policy: &Policy{Budget: b}}
			l.afterTimeout = true
			l.Failed(now, &timedOut, &Condition{})
			tc.between.Succeeded(b.Budget)
		}
		s := stateAfter(&Limits{}, Condition{}, tc.last)
		if paid := s.Pay(now, b.Budget, s.Wanted(&View{}, false), 0); s.Denied != tc.want || paid != (tc.want == nil) {
			t.Errorf("%s: Pay = %v with %v, want %v", tc.name, paid, s.Denied, tc.want)
		}
	}
}

func TestACallEarnsOnce(t *testing.T) {
	for inRetry, want := range map[bool]float64{false: 0.25, true: -1} {
		b, _ := newBudget(budget.Rules{Ratio: 0.25, Burst: -1})
		var c Count
		for range 2 {
			b.Earn(&c, inspect.RetryAll, inRetry)
			if got := b.Balance().Float(); got != want {
				t.Errorf("within a retry %v: the balance is %v, want %v", inRetry, got, want)
			}
		}
	}
}
