package scenarios

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// TestCallsWaitWhateverElseFails has a stall of 20 s with 400 calls. Without the wait queue, 280 of
// them are refused.
func TestCallsWaitWhateverElseFails(t *testing.T) {
	for name, c := range map[string]struct {
		endpoints []string
		hasty     int64 // one call in this many has a short deadline, and does not count
		notFound  bool  // the last responses before the stall are "not found"
		most      int64 // maximum failed calls: those that detect that an endpoint is still down
	}{
		"a sibling is gone":               {endpoints: []string{"gone", "a"}, most: 60},
		"a few calls have a deadline":     {hasty: 20},
		"the last answers were no errors": {notFound: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				g, s := grouptest.New(t, failover.Config{Endpoints: grouptest.Named(c.endpoints...)}), stalls(20*time.Second)
				errNotFound := breaker.Neutral(errors.New("not found"))
				var all sync.WaitGroup
				var calls, failed atomic.Int64
				steadily(&all, time.Minute, func() {
					if c.hasty > 0 && calls.Add(1)%c.hasty == 0 {
						ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
						defer cancel()
						_ = g.Do(ctx, s.serve)
						return
					}
					err := g.Do(t.Context(), func(ctx context.Context, e failover.Endpoint) error {
						switch left := time.Until(s.from); {
						case e.Name == "gone":
							return &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
						case c.notFound && 0 <= left && left < time.Second:
							return retry.Permanent(errNotFound)
						}
						return s.serve(ctx, e)
					})
					if err != nil && !errors.Is(err, errNotFound) {
						failed.Add(1)
					}
				})
				if all.Wait(); failed.Load() > c.most {
					t.Errorf("%d calls have failed", failed.Load())
				}
			})
		})
	}
}

// TestQueueLeavesCapacityForDeadlines offers a server twice its capacity. Half of the calls have a
// deadline, and cannot wait for their share.
func TestQueueLeavesCapacityForDeadlines(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, places := grouptest.New(t, failover.Config{}), make(chan struct{}, 10)
		var all sync.WaitGroup
		var calls, ok atomic.Int64
		for at := range arrival.Poisson(t.Context(), random.ExpFloat64, 200, 90*time.Second) {
			counts := at > 40*time.Second
			all.Go(func() {
				ctx, hasty := t.Context(), random.N(2) == 0
				if hasty {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, 10*time.Second)
					defer cancel()
				}
				err := g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
					select {
					case places <- struct{}{}:
					case <-ctx.Done():
						return ctx.Err()
					}
					defer func() { <-places }()
					time.Sleep(50*time.Millisecond + random.N(100*time.Millisecond))
					return nil
				})
				if hasty && counts {
					if calls.Add(1); err == nil {
						ok.Add(1)
					}
				}
			})
		}
		if all.Wait(); ok.Load() < calls.Load()*35/100 {
			t.Errorf("%d of %d calls with a deadline have succeeded, want about half", ok.Load(), calls.Load())
		}
	})
}

// inLine returns ten seconds into a stall that does not end, with calls in the wait queue. done
// waits until all have ended, and returns their errors.
func inLine(t *testing.T, g *failover.Group) (done func() []error) {
	t.Helper()
	s := stalls(never)
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	errs := make(chan error, 800)
	steadily(&all, 40*time.Second, func() {
		errs <- g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
			if e.Name == "new" {
				return answerIn(ctx, 2*time.Second, nil)
			}
			return s.serve(ctx, e)
		})
	})
	if synctest.Wait(); g.Explain().Waiting < 50 {
		t.Errorf("%d calls wait", g.Explain().Waiting)
	}
	return func() (list []error) {
		cancel()
		all.Wait()
		for len(errs) > 0 {
			list = append(list, <-errs)
		}
		return list
	}
}

// TestWaitEndsOnUpdateOrOverride checks that calls stop waiting if the endpoint is replaced, or an
// override refuses them.
func TestWaitEndsOnUpdateOrOverride(t *testing.T) {
	for _, order := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			s := upstream.NewService("svc")
			g := grouptest.New(t, failover.Config{Cluster: clustertest.Of(s)})
			done := inLine(t, g)
			waited, refused := g.Explain().Waiting, 0
			if order {
				grouptest.Advise(s, "a", grouptest.Overridden(model.Overrides{Admission: grouptest.Override(inspect.ForceOpen)}))
			} else if err := g.Update(grouptest.Named("new")); err != nil {
				t.Error(err)
			}
			time.Sleep(10 * time.Second) // five round trips of the new endpoint, which gets the backlog gradually
			for _, err := range done() {
				if e, ok := err.(*breaker.OpenError); ok && e.Override != nil {
					refused++
				} else if errors.Is(err, breaker.ErrOpen) {
					t.Fatalf("an order: %v; a call has ended with %v", order, err)
				}
			}
			if order && refused != waited {
				t.Errorf("the order has refused %d of %d calls", refused, waited)
			}
		})
	}
}

func TestLogSaysThatCallsWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var log bytes.Buffer
		g := grouptest.New(t, failover.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		inLine(t, g)()
		_ = g.Close()
		_, report, _ := strings.Cut(log.String(), "svc has been")
		if first, _, _ := strings.Cut(report, "\n"); !strings.Contains(first, "had to wait in the queue") || !strings.Contains(first, "calls are waiting now") || strings.Contains(first, "calls failed") {
			t.Error(first)
		}
	})
}

func TestRequestCancelEndsTheWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{})
		defer inLine(t, g)()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://svc.test/", nil)
		if err != nil {
			t.Fatal(err)
		}
		cancel, start := make(chan struct{}), time.Now()
		req.Cancel = cancel
		time.AfterFunc(100*time.Millisecond, func() { close(cancel) })
		_, err = failoverhttp.NewTransport(g, unsent{t}).RoundTrip(req)
		if !errors.Is(err, context.Canceled) || time.Since(start) > time.Second {
			t.Errorf("ended after %v: %v", time.Since(start), err)
		}
	})
}

type unsent struct{ t *testing.T }

func (u unsent) RoundTrip(*http.Request) (*http.Response, error) {
	u.t.Error("the request was sent")
	return nil, grouptest.ErrDown
}
