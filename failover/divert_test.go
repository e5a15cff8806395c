package failover_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// diversion is a test of one call whose first attempt goes to endpoint a, of a, b and c.
type diversion struct {
	a, b, c model.Advice
	full    []string // the endpoints that have no capacity
	down    []string
	went    []string
	to      string // where it is diverted to; "": it is not
	ok      bool
	tokens  float64 // spent
}

// check makes the call. A diverted call must go elsewhere at once and without a token. The error of
// any other must say the source of the refusal, or how many attempts there were.
func (d diversion) check(t *testing.T, arrange func(*failover.Config)) {
	t.Helper()
	c, s := grouptest.InCluster("a", "b", "c")
	c.Retry.BaseDelay, c.Budget = time.Second, retry.BudgetConfig{Ratio: -1, Burst: 10}
	arrange(&c)
	start := time.Now()
	var from, to string
	c.Hooks.Diverted = func(_ context.Context, _, f, t string) {
		if from, to = f, t; time.Since(start) > 0 {
			to += " too late"
		}
	}
	g := grouptest.New(t, c)
	grouptest.Advise(s, "a", d.a)
	grouptest.Advise(s, "b", d.b)
	grouptest.Advise(s, "c", d.c)
	for _, e := range d.full {
		clustertest.FillLimit(s.Endpoint(e), 10*time.Second)
	}
	before := g.Explain().BudgetTokens
	went, err := call(t, g, d.down...)
	if !slices.Equal(went, d.went) || (err == nil) != d.ok {
		t.Errorf("went to %q: %v; want %q, well %v", went, err, d.went, d.ok)
	}
	if spent := before - g.Explain().BudgetTokens; spent != d.tokens && d.a.Mode != inspect.RetryNone {
		t.Errorf("%v tokens spent, want %v", spent, d.tokens)
	}
	if to != d.to || (from == "a") != (d.to != "") {
		t.Errorf("diverted from %q to %q, want %q", from, to, d.to)
	}
	var open *breaker.OpenError
	if len(d.went) == 0 && !d.ok && (!errors.As(err, &open) || open.Endpoint != "a") {
		t.Errorf("refused by %v", err)
	}
	if len(d.went) > 0 && !d.ok {
		var e *retry.Error
		if !errors.As(err, &e) || e.Attempts != len(d.went) {
			t.Errorf("failed with %v", err)
		}
	}
}

// heard returns the advice as it is when verdicts from three aggregators have been received.
func heard(a model.Advice) model.Advice {
	a.FreshVerdicts, a.RecentlyCoordinated = 3, true
	return a
}

// TestDiverted checks that a call which fails or is refused at its preferred endpoint spills over
// at once to the nearest endpoint with capacity. If there is none, it stays.
func TestDiverted(t *testing.T) {
	dimmed, off, well := heard(grouptest.AllRejected), heard(grouptest.RetriesOff), grouptest.Healthy
	a, all, none := []string{"a"}, []string{"a", "b", "c"}, []string(nil)
	for name, d := range map[string]diversion{
		"all is well":                          {well, well, well, none, none, a, "", true, 0},
		"fails at home":                        {well, well, well, none, a, []string{"a", "b"}, "b", true, 0},
		"no room":                              {well, well, well, all[1:], a, []string{"a", "a", "a"}, "", false, 2},
		"room further away only":               {well, well, well, all[1:2], a, []string{"a", "c"}, "c", true, 0},
		"fails there too":                      {well, well, well, none, all[:2], all, "b", true, 1},
		"home is full":                         {well, well, well, a, none, []string{"b"}, "b", true, 0},
		"all are full":                         {well, well, well, all, none, none, "", false, 0},
		"dimmed at home":                       {dimmed, well, well, none, none, []string{"b"}, "b", true, 0},
		"dimmed at home, no room":              {dimmed, well, well, all[1:], none, none, "", false, 0},
		"dimmed at home, fails there":          {dimmed, well, well, none, []string{"b"}, []string{"b"}, "b", false, 0},
		"retries are off at home":              {off, well, well, none, a, []string{"a", "b"}, "b", true, 0},
		"retries are off at home, and no room": {off, well, well, all[1:], a, a, "", false, 0},
		"the cluster dims the nearest room":    {well, dimmed, well, none, a, []string{"a", "c"}, "c", true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) { d.check(t, func(c *failover.Config) { c.Await = -1 }) })
		})
	}
}

// TestSiblingsTakeOver checks that calls which fail at an unhealthy endpoint go at once to a
// sibling with capacity. If the endpoint is healthy they go there as retries, which cost a token,
// and stay among the preferred endpoints.
func TestSiblingsTakeOver(t *testing.T) {
	dimmed, off, well := heard(grouptest.AllRejected), heard(grouptest.RetriesOff), grouptest.Healthy
	busy := dimmed
	busy.Evidence.Failures = 0
	a, none := []string{"a"}, []string(nil)
	for name, d := range map[string]diversion{
		"all is well":                {well, well, well, none, a, []string{"a", "b"}, "", true, 1},
		"in trouble":                 {off, well, well, none, a, []string{"a", "b"}, "b", true, 0},
		"in trouble, room at c":      {off, well, well, []string{"b"}, a, []string{"a", "c"}, "c", true, 0},
		"in trouble, no room":        {off, well, well, []string{"b", "c"}, a, a, "", false, 0},
		"dimmed":                     {dimmed, well, well, none, a, []string{"b"}, "b", true, 0},
		"dimmed for load":            {busy, well, well, none, a, []string{"b"}, "b", true, 0},
		"all are dimmed for load":    {busy, busy, busy, none, a, none, "", false, 0},
		"dimmed, no room":            {dimmed, well, well, []string{"b", "c"}, a, none, "", false, 0},
		"in trouble, b is as well":   {off, dimmed, well, none, a, []string{"a", "c"}, "c", true, 0},
		"in trouble, all the others": {off, dimmed, dimmed, none, a, a, "", false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) { d.check(t, siblings) })
		})
	}
}

// TestIsolatedFailureStaysInTheZone checks that a call which fails by chance is retried at another
// endpoint of the zone, and leaves the zone only if that fails as well.
func TestIsolatedFailureStaysInTheZone(t *testing.T) {
	c := grouptest.Quick("a", "b", "far")
	siblings(&c)
	c.Endpoints[2].Priority = 1
	g := grouptest.New(t, c)
	wants(t, g, true, []string{"a", "b"}, "a")
	wants(t, g, true, []string{"a", "b", "far"}, "a", "b")
	wants(t, g, true, []string{"a", "far"}, "a", "b") // now b is known to fail
}

// TestDivertedIsNoDemand checks that a diverted call counts as demand at its preferred endpoint,
// and only as sent at the other one.
func TestDivertedIsNoDemand(t *testing.T) {
	c, s := grouptest.InCluster("a", "b")
	g := grouptest.New(t, c)
	grouptest.Advise(s, "a", grouptest.RetriesOff)
	grouptest.Advise(s, "b", grouptest.Healthy)
	const n = 100
	for range n {
		wants(t, g, true, []string{"a", "b"}, "a")
	}
	a, b := s.Endpoint("a").Sample(), s.Endpoint("b").Sample()
	if a.Totals.Demand != n || a.Flow.Sent != n || b.Flow.Sent != n || b.Totals.Demand != 0 || b.Totals.Retries != 0 || s.Endpoint("a").Tally().Diverted != n {
		t.Errorf("counted %+v at home, %+v elsewhere", a, b)
	}
	if a.Place.Spillover || !b.Place.Spillover {
		t.Errorf("located at %+v and %+v", a.Place, b.Place)
	}
}

// A call is not diverted if it may not be sent again, or if it has no time left.
func TestNotDiverted(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, s := grouptest.InCluster("a", "b")
		g := grouptest.New(t, c)
		grouptest.Advise(s, "a", grouptest.Healthy)
		grouptest.Advise(s, "b", grouptest.Healthy)
		went := 0
		err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
			went++
			return retry.Permanent(grouptest.ErrDown)
		})
		if went != 1 || !errors.Is(err, grouptest.ErrDown) {
			t.Errorf("a permanent error: %d attempts, %v", went, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		went = 0
		err = g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
			went++
			<-ctx.Done()
			return grouptest.ErrDown
		})
		if went != 1 || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("no time left: %d attempts, %v", went, err)
		}
	})
}

// TestBrokenLocalPath checks that a member whose own breaker has opened sends its calls elsewhere.
// Its network path is reported as broken only once two aggregators have seen other members succeed
// both before and after the breaker opened. The mere absence of a verdict is not enough.
func TestBrokenLocalPath(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		time.Sleep(time.Minute)
		c, s := grouptest.InCluster("a", "b")
		g := grouptest.New(t, c)
		well := grouptest.Healthy
		well.HealthyUntil = clock.Now()
		well.HealthyFrom = well.HealthyUntil
		grouptest.Advise(s, "a", well)
		grouptest.Advise(s, "b", grouptest.Healthy)
		time.Sleep(3 * time.Second)
		grouptest.Trip(g, "a")
		if !opened(t, g, "a") {
			t.Fatal("the breaker is not open")
		}
		check := func(when string, broken bool) {
			t.Helper()
			wants(t, g, true, []string{"b"})
			if s.Endpoint("a").OwnPathBroken(clock.Now()) != broken {
				t.Errorf("%s: its own path is told to be broken: %v", when, !broken)
			}
		}
		check("before the stewards have spoken", false)
		time.Sleep(time.Second / 2)
		grouptest.Advise(s, "a", well)
		check("who have found nothing amiss and seen nobody succeed", false)
		again := well
		again.HealthyUntil = clock.Now()
		again.HealthyFrom = again.HealthyUntil
		grouptest.Advise(s, "a", again)
		check("who see others succeed again: these may have failed when it did", false)
		well.HealthyUntil = clock.Now()
		grouptest.Advise(s, "a", well)
		check("who have seen others succeed all the time", true)
	})
}

// A half-open breaker that already has its probe refuses a diverted call. The call then goes to the
// next endpoint with capacity. If there is none, it continues as if it had not been diverted.
func TestDivertedCallIsRefusedByAHalfOpenBreaker(t *testing.T) {
	dimmed := heard(grouptest.AllRejected)
	for name, tc := range map[string]struct {
		a, c model.Advice
		full bool // c
		went []string
		ok   bool
	}{
		"fails at home":            {grouptest.Healthy, grouptest.Healthy, false, []string{"a", "c"}, true},
		"dimmed at home":           {dimmed, grouptest.Healthy, false, []string{"c"}, true},
		"fails at home, no room":   {grouptest.Healthy, grouptest.Healthy, true, []string{"a", "a", "a"}, false},
		"dimmed at home, no room":  {dimmed, grouptest.Healthy, true, nil, false},
		"fails at home, c refuses": {grouptest.Healthy, dimmed, false, []string{"a", "a", "a"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c, s := grouptest.InCluster("a", "b", "c")
				c.Breaker.OpenTimeout = time.Second
				var to []string
				c.Hooks.Diverted = func(_ context.Context, _, _, there string) { to = append(to, there) }
				g := grouptest.New(t, c)
				grouptest.Advise(s, "a", grouptest.Healthy)
				grouptest.Advise(s, "b", grouptest.Healthy)
				grouptest.Trip(g, "b")
				time.Sleep(3 * time.Second) // the condition must hold for a while
				grouptest.Trip(g, "b")
				time.Sleep(2 * time.Second)
				answer, done := make(chan struct{}), make(chan error)
				go func() {
					done <- g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
						if e.Name == "a" {
							return grouptest.ErrDown
						}
						<-answer
						return nil
					})
				}()
				synctest.Wait()
				if !slices.Equal(to, []string{"b"}) || grouptest.State(t, g, "b").State != breaker.HalfOpen {
					t.Fatalf("diverted to %q, and b is %v", to, grouptest.State(t, g, "b").State)
				}
				to = nil
				grouptest.Advise(s, "a", tc.a)
				grouptest.Advise(s, "c", tc.c)
				if tc.full {
					clustertest.FillLimit(s.Endpoint("c"), 10*time.Second)
				}
				went, err := call(t, g, "a")
				if !slices.Equal(went, tc.went) || (err == nil) != tc.ok {
					t.Errorf("went to %q: %v; want %q, well %v", went, err, tc.went, tc.ok)
				}
				var open *breaker.OpenError
				if errors.As(err, &open) != (len(tc.went) == 0) || open != nil && open.Endpoint != "a" {
					t.Errorf("ended by the refusal %v", open)
				}
				if tc.ok != slices.Equal(to, []string{"c"}) || !tc.ok && len(to) > 0 {
					t.Errorf("told to be diverted to %q", to)
				}
				close(answer)
				if err := <-done; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// The calls that fail at one preferred endpoint are spread over its siblings.
func TestSiblingsShareRetries(t *testing.T) {
	c := grouptest.Quick("a", "b", "c", "d")
	for i := range c.Endpoints {
		c.Endpoints[i].Priority = 0
	}
	c.Breaker = breaker.Config{MinRequests: -1, ConsecutiveFailures: 1e6}
	g := grouptest.New(t, c)
	retried, all := map[string]int{}, 0 // few if the calls take so long that endpoint a is ejected
	for range 4000 {
		if went, _ := call(t, g, "a"); len(went) > 1 {
			retried[went[1]]++
			all++
		}
	}
	for _, name := range []string{"b", "c", "d"} {
		if n := retried[name]; 3*n < all*3/5 || 3*n > all*7/5 {
			t.Errorf("%d of %d retries went to %s: %v", n, all, name, retried)
		}
	}
}
