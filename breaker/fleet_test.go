package breaker_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
)

// These tests run plain breakers, without a failover.Group, on real members in virtual time.

var errFleetServer = errors.New("server error")

// breakerFleet has breakers for one server.
type breakerFleet struct {
	seed     string // the address of the idle member
	busy     []*breaker.Breaker
	idle     *breaker.Breaker // makes no calls in run
	down     atomic.Bool
	requests atomic.Int64

	mu      sync.Mutex
	changes map[*breaker.Breaker][][2]breaker.State // what StateChange has reported
}

// inBreakerFleet runs a test with n busy members and an idle one, after 10 s of successful calls.
func inBreakerFleet(t *testing.T, n int, test func(testing.TB, *breakerFleet)) {
	live.InFleet(t, n+1, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
		f := &breakerFleet{changes: map[*breaker.Breaker][][2]breaker.State{}}
		for _, m := range members {
			f.add(m)
			f.seed = m.Addr()
		}
		f.busy, f.idle = f.busy[:n], f.busy[n]
		f.run(10 * time.Second)
		test(t, f)
	})
}

func (f *breakerFleet) add(m *gossip.Cluster) {
	var b *breaker.Breaker
	c := breaker.Config{Service: "payments", Cluster: m}
	c.Hooks.StateChange = func(_, _ string, from, to breaker.State) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.changes[b] = append(f.changes[b], [2]breaker.State{from, to})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	b = breaker.New("a", c)
	f.busy = append(f.busy, b)
}

func (f *breakerFleet) changesOf(b *breaker.Breaker) [][2]breaker.State {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.changes[b])
}

func (f *breakerFleet) serve(context.Context) error {
	f.requests.Add(1)
	time.Sleep(10 * time.Millisecond)
	if f.down.Load() {
		return errFleetServer
	}
	return nil
}

// run makes 50 calls a second in total for d. It returns how many have reached the server, and how
// many were rejected.
func (f *breakerFleet) run(d time.Duration) (sent, rejected int64) {
	f.requests.Store(0)
	for i := range arrival.Every(20*time.Millisecond, d) {
		if errors.Is(f.busy[i%len(f.busy)].Do(context.Background(), f.serve), breaker.ErrOpen) {
			rejected++
		}
	}
	return f.requests.Load(), rejected
}

func TestIdleBreakerLearnsOfOutage(t *testing.T) {
	inBreakerFleet(t, 5, func(t testing.TB, f *breakerFleet) {
		f.down.Store(true)
		f.run(2 * time.Second)
		if st := f.idle.Status(); st.State != breaker.Open || st.Source != inspect.SourceCluster {
			t.Fatalf("2 s into the outage the idle member has %+v", st)
		}
		f.requests.Store(0)
		var err error
		for range 10 {
			if e := f.idle.Do(t.Context(), f.serve); errors.Is(e, breaker.ErrOpen) {
				err = e
			}
		}
		if sent := f.requests.Load(); sent > 1 {
			t.Errorf("the idle member sends %d of its first 10 calls, want at most one probe", sent)
		}
		var open *breaker.OpenError
		if !errors.As(err, &open) || !open.Outage || open.Source != inspect.SourceCluster || open.Evidence.Reporters < 2 {
			t.Errorf("its calls are rejected with %#v", err)
		}
	})
}

// The seed hands over verdicts that it has received since its last tick, too. A new member that replaces
// an aggregator may still have to wait for the next verdict, so the test allows a few such runs.
func TestMemberThatJoinsAtOnceLearnsOfOutage(t *testing.T) {
	const runs = 20
	uninformed := 0
	for range runs {
		inBreakerFleet(t, 6, func(t testing.TB, f *breakerFleet) {
			f.down.Store(true)
			for i := 0; f.idle.State() == breaker.Closed && i < 500; i++ {
				_ = f.busy[i%len(f.busy)].Do(t.Context(), f.serve)
				time.Sleep(10 * time.Millisecond)
			}
			m := live.Join(t, 1, gossip.Config{Cluster: "fleet", Seeds: []string{f.seed}})[0]
			if breaker.New("a", breaker.Config{Service: "payments", Cluster: m}).State() != breaker.Open {
				uninformed++
			}
		})
	}
	if uninformed > runs*2/3 {
		t.Errorf("in %d of %d runs the new member did not know of the outage", uninformed, runs)
	}
}

func TestPlainBreakersShareProbesAndRecovery(t *testing.T) {
	for name, n := range map[string]int{"3 members": 3, "12 members": 12} {
		t.Run(name, func(t *testing.T) {
			inBreakerFleet(t, n, func(t testing.TB, f *breakerFleet) {
				f.down.Store(true)
				if sent, _ := f.run(5 * time.Second); sent > 120 {
					t.Errorf("%d requests in the first 5 s, want at most 120", sent)
				}
				if sent, _ := f.run(30 * time.Second); sent < 30 || sent > 4*30 {
					t.Errorf("%d probes in 30 s, want 1 to 4 a second", sent)
				}
				f.down.Store(false)
				f.run(4 * time.Second) // The gaps between probes are random.
				if _, rejected := f.run(2 * time.Second); rejected > 0 {
					t.Errorf("%d calls were rejected after the recovery", rejected)
				}
			})
		})
	}
}

func TestStateChangeFollowsSharedBreaker(t *testing.T) {
	inBreakerFleet(t, 5, func(t testing.TB, f *breakerFleet) {
		want := func(state breaker.State) {
			t.Helper()
			for i, b := range append(slices.Clone(f.busy), f.idle) {
				changes, last := f.changesOf(b), breaker.Closed // The hook must not depend on a call of State.
				for _, c := range changes {
					if c[0] != last || c[1] == last {
						t.Errorf("the changes of member %d do not form a chain: %v", i, changes)
					}
					last = c[1]
				}
				if got := b.State(); got != state || last != state {
					t.Errorf("member %d is %v after the changes %v, want %v", i, got, changes, state)
				}
			}
		}
		want(breaker.Closed)
		f.down.Store(true)
		f.run(5 * time.Second)
		want(breaker.Open)
		f.down.Store(false)
		f.run(10 * time.Second)
		want(breaker.Closed)
	})
}
