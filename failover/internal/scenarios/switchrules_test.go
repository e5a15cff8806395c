package scenarios

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// Calls wait for a new primary that restarts, although the old one would accept them.
func TestFleetOutwaitsARestartOfTheNewPrimary(t *testing.T) {
	inPairFleet(t, 3, &pairFleet{rate: 5, config: failover.ActivePassive{HealthCheck: withChecks}}, func(_ *testing.T, f *pairFleet) {
		f.fail("primary", refusesConnections)
		time.Sleep(5 * time.Second)
		f.fail("primary", nil)
		time.Sleep(90 * time.Second)
		f.fail("standby", refusesConnections)
		time.Sleep(4 * time.Second)
		f.fail("standby", nil)
		f.onlyCalls("standby", 10*time.Second)
		f.wants("standby", 1)
		f.losesNoCall()
	})
}

func TestOneWayReturnsOnlyAfterASignal(t *testing.T) {
	for name, signal := range map[string]func(*pairFleet){
		"operator": func(f *pairFleet) { f.order(gossip.Prefer, "primary", time.Second) },
		"rejoined": func(f *pairFleet) {
			f.fail("primary", func(context.Context) error { return failover.ErrStandby })
			time.Sleep(2 * time.Second)
			f.wants("standby", 1)
			f.fail("primary", nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			config := failover.ActivePassive{OneWay: true, HealthCheck: withChecks, FailbackAfter: time.Second}
			inPairFleet(t, 3, &pairFleet{rate: 5, config: config}, func(t *testing.T, f *pairFleet) {
				f.fail("primary", refusesConnections)
				time.Sleep(5 * time.Second)
				f.fail("primary", nil)
				f.onlyCalls("standby", 5*time.Second)
				f.fail("standby", refusesConnections)
				f.onlyCalls("standby", 70*time.Second)
				for _, r := range f.replicas {
					if x := r.group.Explain(); x.Active.Blocked != inspect.BlockedOneWay || !strings.Contains(x.String(), "prefers it: primary") {
						t.Errorf("a replica says: %v", x.Active)
					}
				}
				signal(f)
				time.Sleep(3 * time.Second)
				f.wants("primary", 2)
			})
		})
	}
}

func TestCallsWaitForTheChoice(t *testing.T) {
	inPairFleet(t, 1, &pairFleet{rate: -1, config: failover.ActivePassive{FleetSize: 3, HealthCheck: withChecks}}, func(t *testing.T, f *pairFleet) {
		g := f.replicas[0].group
		succeed := func(context.Context, failover.Endpoint) error { return nil }
		if err := doWithin(t.Context(), g.Route("r"), time.Second, succeed); !retry.NotSent(err) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a call with a deadline returns %v", err)
		}
		began := time.Now()
		if err := g.Do(retry.WithFailFast(t.Context()), succeed); !retry.NotSent(err) || time.Since(began) > 0 {
			t.Errorf("a call that fails fast returns %v after %v", err, time.Since(began))
		}
		if a, _ := g.Active(); a.Blocked != inspect.BlockedNoChoice {
			t.Errorf("the replica says: %v", a)
		}
		done := make(chan error)
		go func() { done <- g.Do(t.Context(), succeed) }()
		f.start()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// A fleet may start one replica at a time, each of which makes a call before the next one starts.
func TestFirstReplicaOfAFixedFleetServes(t *testing.T) {
	inPairFleet(t, 1, &pairFleet{rate: -1, config: failover.ActivePassive{FleetSize: 3, TwoWay: true}}, func(t *testing.T, f *pairFleet) {
		if err := f.replicas[0].group.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err != nil {
			t.Error(err)
		}
	})
}

func TestRetriesAreOnePieceOfEvidence(t *testing.T) {
	inPairFleet(t, 1, &pairFleet{rate: -1, alone: true, config: failover.ActivePassive{HealthCheck: withChecks}}, func(t *testing.T, f *pairFleet) {
		_ = f.replicas[0].group.Do(t.Context(), func(context.Context, failover.Endpoint) error { return grouptest.ErrDown })
		f.wants("primary", 0)
	})
}

func TestLongCheckIntervalDoesNotDelayAFailover(t *testing.T) {
	for _, n := range []int{1, 5} {
		config := failover.ActivePassive{HealthCheck: withChecks, CheckInterval: time.Minute}
		inPairFleet(t, n, &pairFleet{rate: 20, alone: n == 1, config: config}, func(_ *testing.T, f *pairFleet) {
			f.fail("primary", refusesConnections)
			time.Sleep(3 * time.Second)
			f.wants("standby", 1)
		})
	}
}

func TestSwitchWithoutASuccessIsUndone(t *testing.T) {
	for oneWay, want := range map[bool]inspect.SwitchReason{false: inspect.SwitchUndone, true: inspect.SwitchFailure} {
		config := failover.ActivePassive{HealthCheck: withChecks, TwoWay: !oneWay}
		inPairFleet(t, 1, &pairFleet{rate: -1, alone: true, config: config}, func(t *testing.T, f *pairFleet) {
			g := f.replicas[0].group
			f.fail("primary", refusesConnections)
			time.Sleep(5 * time.Second)
			f.fail("primary", nil)
			time.Sleep(3 * time.Second)
			if a, _ := g.Active(); a.Reason != want {
				t.Errorf("an idle group with OneWay %v says: %v", oneWay, a)
			}
			err := doWithin(t.Context(), g, 5*time.Second, func(_ context.Context, e failover.Endpoint) error {
				return map[string]error{"standby": grouptest.ErrDown}[e.Name]
			})
			if f.wants("primary", 2); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestFirstReplicaOfAFixedFleetMeetsADeadline(t *testing.T) {
	for _, deadline := range []time.Duration{50 * time.Millisecond, 3 * time.Second} {
		config := failover.ActivePassive{FleetSize: 3, HealthCheck: withChecks, TwoWay: true}
		inPairFleet(t, 0, &pairFleet{rate: -1, config: config}, func(t *testing.T, f *pairFleet) {
			if err := doWithin(t.Context(), f.start().group, deadline, func(context.Context, failover.Endpoint) error { return nil }); err != nil {
				t.Errorf("with a deadline of %v: %v", deadline, err)
			}
		})
	}
}

// callRarely lets each of the replicas make n calls, half a minute apart.
func (f *pairFleet) callRarely(n int, replicas ...*pairReplica) {
	for range n {
		for _, r := range replicas {
			_ = doWithin(f.t.Context(), r.group, 10*time.Second, func(ctx context.Context, e failover.Endpoint) error { return f.serve(ctx, r, e, false) })
			time.Sleep(30 * time.Second)
		}
	}
}

func TestRareCallsLeaveAPrimaryThatOnlyPassesItsCheck(t *testing.T) {
	for _, fault := range []string{"503", "hang", "permanent"} {
		for _, c := range []struct{ replicas, callers int }{{1, 1}, {2, 2}, {5, 1}} {
			t.Run(fmt.Sprint(fault, c), func(t *testing.T) {
				if c.replicas > 1 {
					testenv.ThoroughOnly(t)
				}
				fleet := &pairFleet{rate: -1, alone: c.replicas == 1, blindChecks: true, config: failover.ActivePassive{HealthCheck: withChecks}}
				inPairFleet(t, c.replicas, fleet, func(_ *testing.T, f *pairFleet) {
					f.fail("primary", serverFaults[fault])
					f.callRarely(7, f.replicas[:c.callers]...)
					f.wants("primary", 0)
					f.callRarely(1, f.replicas[:c.callers]...)
					f.wants("standby", 1)
				})
			})
		}
	}
}

func TestRareCallsOnABrokenPathCauseNoSwitch(t *testing.T) {
	testenv.ThoroughOnly(t)
	inPairFleet(t, 5, &pairFleet{rate: -1, config: failover.ActivePassive{HealthCheck: withChecks}}, func(_ *testing.T, f *pairFleet) {
		f.replicas[0].cutOff.Store(true)
		f.callRarely(10, f.replicas[0])
		f.wants("primary", 0)
	})
}

func TestAnySuccessEndsARunOfRareFailures(t *testing.T) {
	testenv.ThoroughOnly(t)
	for successful := range 2 {
		inPairFleet(t, 2, &pairFleet{rate: -1, blindChecks: true, config: failover.ActivePassive{HealthCheck: withChecks}}, func(_ *testing.T, f *pairFleet) {
			for range 2 {
				f.fail("primary", serverFaults["503"])
				f.callRarely(5, f.replicas[0])
				f.fail("primary", nil)
				f.callRarely(1, f.replicas[successful])
			}
			f.wants("primary", 0)
		})
	}
}

// replicationLag is a health check that only a standby can pass.
func replicationLag(_ context.Context, e failover.Endpoint) error {
	return map[string]error{"primary": grouptest.ErrDown}[e.Name]
}

func TestCheckStandbysOnlyKeepsAWorkingPrimary(t *testing.T) {
	for _, n := range []int{1, 4} {
		config := failover.ActivePassive{HealthCheck: replicationLag, CheckStandbysOnly: true}
		inPairFleet(t, n, &pairFleet{rate: 5, alone: n == 1, blindChecks: true, config: config}, func(_ *testing.T, f *pairFleet) {
			f.onlyCalls("primary", 20*time.Second)
			f.fail("primary", refusesConnections)
			time.Sleep(5 * time.Second)
			f.wants("standby", 1)
			f.losesNoCall()
		})
	}
}

// hintCounter is a Logger that counts the lines which recommend CheckStandbysOnly.
type hintCounter struct {
	*slog.Logger
	hints atomic.Int32
}

func (c *hintCounter) LogAttrs(_ context.Context, _ slog.Level, text string, _ ...slog.Attr) {
	if strings.Contains(text, "CheckStandbysOnly") {
		c.hints.Add(1)
	}
}

func TestPrimaryThatIsSkippedForItsCheckIsReported(t *testing.T) {
	for _, oneWay := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			log := &hintCounter{Logger: slog.New(slog.DiscardHandler)}
			mode := &failover.ActivePassive{HealthCheck: replicationLag, TwoWay: !oneWay}
			g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("primary", "standby"), ActivePassive: mode, Logger: log})
			defer g.Close()
			used, err := failover.Value(t.Context(), g, func(_ context.Context, e failover.Endpoint) (string, error) { return e.Name, nil })
			synctest.Wait()
			if used != "standby" || log.hints.Load() != 1 {
				t.Errorf("with OneWay %v, the call went to %q (%v), with %d warnings", oneWay, used, err, log.hints.Load())
			}
		})
	}
}
