package failover_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// witness records what a group reports.
type witness struct {
	mu      sync.Mutex
	log     bytes.Buffer
	records []failover.Incident
}

func (w *witness) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(b)
}

// told returns the log and the records, and clears them.
func (w *witness) told() (string, []failover.Incident) {
	w.mu.Lock()
	defer w.mu.Unlock()
	log, records := w.log.String(), w.records
	w.log.Reset()
	w.records = nil
	return log, records
}

// alone returns a group without a cluster that has a server which responds at once or, if hangs is
// set, never.
func (w *witness) alone(t *testing.T, c failover.Config, hangs *atomic.Bool) (g *failover.Group, run func(time.Duration)) {
	c.Endpoints = []failover.Endpoint{{Name: "eu"}}
	c.Retry = retry.Policy{AttemptTimeout: time.Second, MaxAttempts: 1}
	c.Queue.MaxWait = -1
	c.Logger = slog.New(slog.NewTextHandler(w, nil))
	c.Hooks.Incident = func(r failover.Incident) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.records = append(w.records, r)
	}
	g = grouptest.New(t, c)
	return g, func(lasts time.Duration) {
		var calls sync.WaitGroup
		for began := time.Now(); time.Since(began) < lasts; time.Sleep(10 * time.Millisecond) {
			calls.Go(func() {
				_ = g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
					if hangs.Load() {
						<-ctx.Done()
						return ctx.Err()
					}
					time.Sleep(time.Millisecond)
					return nil
				})
			})
		}
		calls.Wait()
	}
}

// TestIncidentWithoutCluster checks that a standalone process reports an incident as members of a
// cluster do: with a log line when it begins, a record, and a line when it ends. Shadow mode does
// not change that if the program has failed to join its cluster.
func TestIncidentWithoutCluster(t *testing.T) {
	for _, shadow := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			var w witness
			var hangs atomic.Bool
			g, run := w.alone(t, failover.Config{Zone: "eu-1a", Shadow: shadow, Cluster: (*gossip.Cluster)(nil)}, &hangs)
			run(5 * time.Second)
			hangs.Store(true)
			run(5 * time.Second)
			log, records := w.told()
			const begins = `level=WARN msg="failover: svc has been unresponsive since `
			if !strings.HasPrefix(log[strings.Index(log, "level="):], begins) || strings.Count(log, "\n") != 1 || strings.Contains(log, "aggregator") || len(records) > 0 {
				t.Errorf("shadow mode %v: when it begins: %d records, and\n%s", shadow, len(records), log)
			}
			hangs.Store(false)
			run(time.Minute)
			log, records = w.told()
			if len(records) != 1 || !strings.Contains(log, `msg="failover: record of an incident of an endpoint" version=1 `) || !strings.Contains(log, `msg="failover: svc has recovered. From `) {
				t.Fatalf("shadow mode %v: when it is over: %d records, and\n%s", shadow, len(records), log)
			}
			r := records[0]
			if r.Version != incident.Version || r.Member == "" || r.ID != r.Member+"/"+r.ID[len(r.Member)+1:] || r.Zone != "eu-1a" || r.Service != "svc" || r.Endpoint != "eu" ||
				r.FoundBy != inspect.SourceLocal || r.Cut || r.Shadow || r.LowestAdmitRatio > .5 || r.Evidence.Failures == 0 || r.Evidence.Aggregator != "" || len(r.Course) == 0 {
				t.Errorf("shadow mode %v: the record is %+v", shadow, r)
			}
			if c := r.Calls; c.Refused < 100 || c.ByBreaker > 0 || c.Failed == 0 || c.Attempts+c.Refused < c.Wanted {
				t.Errorf("shadow mode %v: of the calls became %+v", shadow, c)
			}
			if err := g.Close(); err != nil {
				t.Error(err)
			}
			if log, records = w.told(); log != "" || len(records) > 0 {
				t.Errorf("shadow mode %v: Close tells of nothing: %d records, and\n%s", shadow, len(records), log)
			}
		})
	}
}

// TestIncidentEndsWithTheCalls checks that there is a record of an incident when the process makes
// no more calls, or closes the group. It sees no recovery in either case.
func TestIncidentEndsWithTheCalls(t *testing.T) {
	for _, closes := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			var w witness
			var hangs atomic.Bool
			g, run := w.alone(t, failover.Config{}, &hangs)
			run(5 * time.Second)
			hangs.Store(true)
			run(5 * time.Second)
			w.told()
			ended := time.Now()
			if closes {
				_ = g.Close()
			} else {
				time.Sleep(15 * time.Second)
			}
			_, records := w.told()
			if len(records) != 1 || !records[0].Cut || records[0].Ended.Sub(ended).Abs() > 2*time.Second {
				t.Fatalf("closes %v at %v: %+v", closes, ended, records)
			}
			if closes {
				return
			}
			time.Sleep(time.Hour)
			hangs.Store(false)
			run(time.Minute)
			if log, records := w.told(); len(records) > 0 || strings.Contains(log, "level=WARN") {
				t.Errorf("an hour later, while all is well: %+v, and\n%s", records, log)
			}
		})
	}
}

// TestIncidentHookMayUseTheGroup checks that the hook may call the service and close the group.
func TestIncidentHookMayUseTheGroup(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var g *failover.Group
		after := make(chan error, 1)
		c := failover.Config{Endpoints: []failover.Endpoint{{Name: "eu"}}}
		c.Retry = retry.Policy{AttemptTimeout: time.Second, MaxAttempts: 1}
		c.Logger = (*slog.Logger)(nil) // counts as no logger
		c.Hooks.Incident = func(failover.Incident) {
			_ = g.Explain()
			_ = g.Close()
			after <- g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil })
		}
		g = grouptest.New(t, c)
		for range 50 {
			_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return grouptest.ErrDown })
			time.Sleep(100 * time.Millisecond)
		}
		if err := <-after; !errors.Is(err, failover.ErrClosed) {
			t.Errorf("after the hook has closed the group a call ends with %v", err)
		}
	})
}

func TestShadowWithoutClusterOnlyWatches(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var w witness
		var hangs atomic.Bool
		g, run := w.alone(t, failover.Config{Shadow: true, Breaker: breaker.Config{MinRequests: 1e6, ConsecutiveFailures: 1e6}}, &hangs)
		run(5 * time.Second)
		hangs.Store(true)
		run(10 * time.Second)
		hangs.Store(false)
		run(time.Minute)
		_, records := w.told()
		if len(records) != 1 || !g.Explain().Shadow {
			t.Fatalf("%d records of: %v", len(records), g.Explain())
		}
		if r := records[0]; !r.Shadow || r.Calls.Refused > 0 || r.Would.Refuse.Failed < 500 {
			t.Errorf("want no rejection, and most hanging calls counted as spared: %+v", r)
		}
	})
}

func TestIncidentHookNeedsNoLogger(t *testing.T) {
	for _, names := range [][]string{{"a"}, {"a", "b", "c", "d", "e"}} {
		t.Run(fmt.Sprint(len(names), " endpoints"), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var w witness
				c := failover.Config{Endpoints: grouptest.Named(names...)}
				c.Hooks.Incident = func(r failover.Incident) {
					w.mu.Lock()
					defer w.mu.Unlock()
					w.records = append(w.records, r)
				}
				g := grouptest.New(t, c)
				var calls sync.WaitGroup
				for start := time.Now(); time.Since(start) < 2*time.Minute; time.Sleep(100 * time.Millisecond) {
					calls.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
						defer cancel()
						_ = g.Do(ctx, func(context.Context, failover.Endpoint) error {
							time.Sleep(5 * time.Millisecond)
							if at := time.Since(start); at > 30*time.Second && at < 50*time.Second {
								return &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
							}
							return nil
						})
					})
				}
				calls.Wait()
				if _, records := w.told(); len(records) != 1 || records[0].RootCause.Kind == "" {
					t.Errorf("the records are %+v, want one with a root cause", records)
				}
			})
		})
	}
}
