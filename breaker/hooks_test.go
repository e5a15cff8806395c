package breaker_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestHooksMayCallTheBreaker checks that hooks run without locks, so that they may ask the
// breaker for its state and make calls through it.
func TestHooksMayCallTheBreaker(t *testing.T) {
	for _, way := range []string{"Do", "Allow"} {
		t.Run(way, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var b *breaker.Breaker
				var told []string
				c := breaker.Config{Service: "svc", Hooks: breaker.Hooks{
					StateChange: func(service, endpoint string, from, to breaker.State) {
						now := b.State()
						err := b.Do(context.Background(), func(context.Context) error { return nil })
						told = append(told, fmt.Sprintf("%s/%s %v to %v, now %v: %v", service, endpoint, from, to, now, err == nil))
					},
					Refused: func(_ context.Context, err *breaker.OpenError) {
						_, _ = b.Retryable()
						told = append(told, fmt.Sprintf("refused, %v", b.State()))
					},
				}}
				b = breaker.New("a", c)
				call := func(err error) { times(1, b, err) }
				if way == "Allow" {
					call = func(err error) {
						if done, refusal := b.Allow(); refusal == nil {
							done(err)
						}
					}
				}
				call(nil)
				for range row {
					call(errDown)
				}
				time.Sleep(11*time.Second + 1)
				call(nil)
				want := []string{ // changes caused by a probe are reported when it has ended
					"refused, open", "svc/a closed to open, now open: false",
					"svc/a open to half-open, now closed: true", "svc/a half-open to closed, now closed: true",
				}
				if !slices.Equal(told, want) {
					t.Errorf("told\n%q, want\n%q", told, want)
				}
			})
		})
	}
}

func TestRefusedHookGetsTheErrorReturned(t *testing.T) {
	var told *breaker.OpenError
	b := breaker.New("a", breaker.Config{Hooks: breaker.Hooks{
		Refused: func(_ context.Context, err *breaker.OpenError) { told = err },
	}})
	times(row, b, errDown)
	err := b.Do(t.Context(), func(context.Context) error { t.Error("ran"); return nil })
	if told == nil || err != error(told) || !errors.Is(err, breaker.ErrOpen) {
		t.Errorf("told %v, returned %v", told, err)
	}
}

// TestClusterReadsLocalState checks that the cluster can read the state of the local breaker
// without changing it.
func TestClusterReadsLocalState(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, changes := newCluster(), 0
		config := in(c)
		config.ConsecutiveFailures = 1
		config.Hooks.StateChange = func(string, string, breaker.State, breaker.State) { changes++ }
		b := breaker.New("a", config)
		want := func(when, state string, through float64, told int) {
			t.Helper()
			synctest.Wait() // for the hook
			if e := c.endpoint(); e.Breaker() != state || e.AdmitRatio() != through || changes != told {
				t.Errorf("%s: %s, lets %v through, %d changes; want %s, %v, %d", when, e.Breaker(), e.AdmitRatio(), changes, state, through, told)
			}
		}
		want("at first", "closed", 1, 0)
		times(1, b, errDown)
		want("after a failure", "open", 0, 1)
		time.Sleep(11*time.Second + 1)
		want("when a probe may go", "half-open", 0, 1)
		c.endpoint().Publish(model.Advice{AdmitRatio: model.AdmitAll, Frozen: true})
		want("frozen by an operator", "open", 0, 1)
		c.endpoint().Publish(model.Advice{AdmitRatio: model.RatioOf(.5), Tag: 1, Source: inspect.SourceCluster})
		want("while the cluster decides", "closed", model.RatioOf(.5).Float(), 2)
		times(20, b, nil)
		want("after the first call that the cluster lets through", "closed", model.RatioOf(.5).Float(), 2)
		c.endpoint().Publish(model.Advice{AdmitRatio: model.AdmitAll, Tag: 2, Generation: 1})
		times(1, b, nil)
		want("afterwards", "closed", 1, 3)
	})
}

// TestDecisionIsLoggedBeforeRefusal checks that the reason for a refusal is already in the log,
// whichever goroutine opened the breaker.
func TestDecisionIsLoggedBeforeRefusal(t *testing.T) {
	for range 2000 {
		var log upstream.Log
		var untold atomic.Int64
		b := breaker.New("a", breaker.Config{ConsecutiveFailures: 1, Hooks: breaker.Hooks{
			Refused: func(context.Context, *breaker.OpenError) {
				if d := log.Decisions(); len(d) == 0 || d[0].State != "open" {
					untold.Add(1)
				}
			},
		}})
		breaker.LogTo(b, &log)
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() { times(5, b, errDown) })
		}
		wg.Wait()
		if n := untold.Load(); n > 0 {
			t.Fatalf("%d calls were refused by a decision that is not told", n)
		}
	}
}
