package scenarios

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// day is a scenario: calls at random times, and how the pods serve them.
type day struct {
	pods     int           // 1 if 0
	rate     float64       // calls a second
	timeout  time.Duration // the AttemptTimeout
	deadline func(request) time.Duration
	serve    func(context.Context, request) error
	from, to time.Duration // only calls that begin in this interval count
}

type request struct {
	at   time.Duration // when the attempt is sent
	luck float64       // in [0, 1), and the same for all attempts of a call
	pod  *calltest.FIFOServer
}

// troubled reports whether the attempt is sent during the 20 s of the fault.
func (r request) troubled() bool { return 40*time.Second < r.at && r.at < time.Minute }

// work takes the given time during the fault, and otherwise 30 ms. It returns the time at which the
// pod will have finished.
func (r request) work(troubled time.Duration) time.Duration {
	if r.troubled() {
		return r.pod.Occupy(troubled)
	}
	return r.pod.Occupy(30 * time.Millisecond)
}

// wants fails unless at least this share of the calls succeeds.
func (s day) wants(t *testing.T, least float64) {
	virtualtime.Test(t, func(t *testing.T) {
		cfg, pods := failover.Config{Retry: retry.Policy{AttemptTimeout: s.timeout}}, map[string]*calltest.FIFOServer{}
		for i := range max(s.pods, 1) {
			cfg.Endpoints = append(cfg.Endpoints, failover.Endpoint{Name: fmt.Sprint(i)})
			pods[fmt.Sprint(i)] = new(calltest.FIFOServer)
		}
		g, err := failover.New("payments", cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		var all sync.WaitGroup
		var mu sync.Mutex
		var ok, calls float64
		start, r := time.Now(), rand.New(rand.NewPCG(1, 2))
		for at := range arrival.Poisson(t.Context(), r.ExpFloat64, s.rate, s.to) {
			luck := r.Float64()
			all.Go(func() {
				ctx := t.Context()
				if s.deadline != nil {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, s.deadline(request{at: at, luck: luck}))
					defer cancel()
				}
				err := g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
					return s.serve(ctx, request{time.Since(start), luck, pods[e.Name]})
				})
				mu.Lock()
				defer mu.Unlock()
				if at >= s.from {
					if calls++; err == nil {
						ok++
					}
				}
			})
		}
		all.Wait()
		if ok/calls < least {
			t.Errorf("%.2f of the calls from %v to %v succeed, want %.2f", ok/calls, s.from, s.to, least)
		}
	})
}

func always(d time.Duration) func(request) time.Duration {
	return func(request) time.Duration { return d }
}

// TestLongResponses has a healthy endpoint whose responses take 8 to 24 s at any load, like those
// of a language model. Callers have no deadline.
func TestLongResponses(t *testing.T) {
	t.Parallel()
	day{rate: 5, from: time.Minute, to: 5 * time.Minute, serve: func(ctx context.Context, r request) error {
		return answerIn(ctx, 8*time.Second+time.Duration(r.luck*float64(16*time.Second)), nil)
	}}.wants(t, .95)
}

// TestRecoveryFromBlackHole drops all requests during the fault. Afterwards the server responds at
// once.
func TestRecoveryFromBlackHole(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{0, 10 * time.Second, 30 * time.Second} {
		t.Run(fmt.Sprint(timeout), func(t *testing.T) {
			day{rate: 20, timeout: timeout, from: time.Minute, to: 90 * time.Second, serve: func(ctx context.Context, r request) error {
				if r.troubled() {
					return answerIn(ctx, time.Minute, errors.New("connection timed out"))
				}
				return answerIn(ctx, 30*time.Millisecond, nil)
			}}.wants(t, .85)
		})
	}
}

// TestCachedResponsesBypassTheQueue serves one request in five from a cache, bypassing the server's
// queue.
func TestCachedResponsesBypassTheQueue(t *testing.T) {
	t.Parallel()
	day{rate: 20, deadline: always(time.Second), from: 2 * time.Minute, to: 3 * time.Minute, serve: func(ctx context.Context, r request) error {
		if r.luck < .2 {
			return answerIn(ctx, 5*time.Millisecond, nil)
		}
		return answerIn(ctx, r.work(300*time.Millisecond), nil)
	}}.wants(t, .7)
}

// TestSomeDeadlinesAreLong gives calls a deadline of one second, but one in twenty 30 s. During the
// fault requests take a second.
func TestSomeDeadlinesAreLong(t *testing.T) {
	t.Parallel()
	day{rate: 20, from: 150 * time.Second, to: 3 * time.Minute,
		deadline: func(r request) time.Duration {
			if r.luck < .05 {
				return 30 * time.Second
			}
			return time.Second
		},
		serve: func(ctx context.Context, r request) error { return answerIn(ctx, r.work(time.Second), nil) },
	}.wants(t, .9)
}

// TestGatewayTimeout has a proxy in front of each pod return 504 after a second, while the pod
// keeps working.
func TestGatewayTimeout(t *testing.T) {
	t.Parallel()
	for i := range 2 { // it depends on chance
		day{pods: 3, rate: 50 + float64(i), from: 90 * time.Second, to: 150 * time.Second, serve: func(ctx context.Context, r request) error {
			if takes := r.work(time.Duration(r.luck * float64(600*time.Millisecond))); takes < time.Second {
				return answerIn(ctx, takes, nil)
			}
			return answerIn(ctx, time.Second, errors.New("504"))
		}}.wants(t, .9)
	}
}

// TestSomeRequestsAlwaysTimeOut has one request in twenty exceed its timeout, wherever and however
// often it is sent.
func TestSomeRequestsAlwaysTimeOut(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	sent := map[float64]int{}
	day{rate: 30, timeout: time.Second, to: 2 * time.Minute, serve: func(ctx context.Context, r request) error {
		if r.luck >= .05 {
			return answerIn(ctx, 30*time.Millisecond, nil)
		}
		mu.Lock()
		sent[r.luck]++
		mu.Unlock()
		return answerIn(ctx, 3*time.Second, nil)
	}}.wants(t, .93)
	all := 0
	for _, n := range sent {
		all += n
	}
	if each := float64(all) / float64(len(sent)); each > 1.7 { // mostly 1.2, and up to 1.5 by chance; a call may make five attempts
		t.Errorf("each of them is sent %.1f times", each)
	}
}

// TestBatchAfterAnOutage sends fifty calls at a time, once a minute. One batch fails, and the
// server has recovered before the next.
func TestBatchAfterAnOutage(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		g, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		for _, answer := range []error{nil, grouptest.ErrDown, nil} {
			var batch sync.WaitGroup
			for range 50 {
				batch.Go(func() {
					err := g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
						return answerIn(ctx, 30*time.Millisecond, answer)
					})
					if answer == nil && err != nil {
						t.Error(err)
					}
				})
			}
			batch.Wait()
			time.Sleep(time.Minute)
		}
	})
}

// TestTimeoutAndThenRefusal has one call in thirty time out, then be refused, and finally succeed.
// None times out twice, so all are retried.
func TestTimeoutAndThenRefusal(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	sent := map[float64]int{}
	day{rate: 30, timeout: time.Second, to: time.Minute, serve: func(ctx context.Context, r request) error {
		mu.Lock()
		sent[r.luck]++
		n := sent[r.luck]
		mu.Unlock()
		switch {
		case r.luck < .03 && n == 1:
			return answerIn(ctx, time.Minute, nil)
		case r.luck < .03 && n == 2:
			return grouptest.ErrDown
		}
		return answerIn(ctx, 30*time.Millisecond, nil)
	}}.wants(t, .995)
}
