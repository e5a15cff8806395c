package failover_test

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const forever = time.Hour // a response with this latency never arrives

// pods returns a function that calls a service of three pods, without a cluster and with an
// AttemptTimeout of a second. takes returns the latency of a pod.
func (w *witness) pods(t *testing.T, every time.Duration) (run func(lasts time.Duration, takes ...time.Duration)) {
	g := grouptest.New(t, failover.Config{
		Endpoints: []failover.Endpoint{{Name: "0"}, {Name: "1"}, {Name: "2"}},
		Retry:     retry.Policy{AttemptTimeout: time.Second}, Logger: slog.New(slog.NewTextHandler(w, nil)),
	})
	var calls sync.WaitGroup
	t.Cleanup(calls.Wait)
	return func(lasts time.Duration, takes ...time.Duration) {
		for began := time.Now(); time.Since(began) < lasts; time.Sleep(every) {
			calls.Go(func() {
				_ = g.Do(t.Context(), func(ctx context.Context, e failover.Endpoint) error {
					select {
					case <-time.After(takes[e.Name[0]-'0']):
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				})
			})
		}
	}
}

// says checks how often a text has been logged since the last check.
func (w *witness) says(t *testing.T, times int, what string) {
	t.Helper()
	if log, _ := w.told(); len(regexp.MustCompile(what).FindAllString(log, -1)) != times {
		t.Errorf("want %d times %s in\n%s", times, what, log)
	}
}

// TestNoTimeoutWarningAfterASuccess checks that the log does not blame the timeout when a service
// that used to respond within it becomes unresponsive, however long that lasts.
func TestNoTimeoutWarningAfterASuccess(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const ms, slow = time.Millisecond, 2 * time.Second
		var w witness
		run := w.pods(t, 100*ms)
		run(10*time.Second, ms, ms, ms)
		run(3*time.Minute, forever, ms, ms)
		run(50*time.Second, slow, slow, slow)
		w.says(t, 0, "AttemptTimeout")
		run(30*time.Second, slow, slow, slow)
		w.says(t, 0, "AttemptTimeout")
		time.Sleep(time.Minute)
		run(2*time.Minute, slow, slow, slow)
		w.says(t, 0, "AttemptTimeout")
	})
}

// TestTimeoutCutsOffResponses checks that a standalone process logs a suitable timeout, and does
// not repeat that after an idle period.
func TestTimeoutCutsOffResponses(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const takes = 900 * time.Millisecond
		var w witness
		run := w.pods(t, 100*time.Millisecond)
		run(time.Minute, takes, takes, takes)
		time.Sleep(time.Minute)
		run(time.Minute, takes, takes, takes)
		w.says(t, 1, `INFO msg="failover: the AttemptTimeout of a service is unsuitable" service=svc timeout=1s why="it is too short: .*; try 1\.\ds"`)
	})
}

// TestFirstPodIsBack checks that the log says that calls succeed again, how many pods that leaves
// out, and when those are back.
func TestFirstPodIsBack(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		var w witness
		run := w.pods(t, 10*ms)
		run(20*time.Second, ms, ms, ms)
		run(20*time.Second, forever, forever, forever)
		w.says(t, 2, `svc has been unresponsive on all 3 endpoints`) // calls are delayed, and then they fail
		run(10*time.Second, ms, forever, forever)
		w.says(t, 1, `svc has recovered\. .*\. No response yet from 2 of 3 endpoints"`)
		run(20*time.Second, ms, ms, forever)
		w.says(t, 0, `failover: svc `)
		run(10*time.Second, ms, ms, ms)
		w.says(t, 1, `INFO msg="failover: svc: all endpoints have recovered" service=svc pods=3`)
	})
}

// TestLogCountsCalls has three pods fail at once, so that their breakers open. A call that all
// three refuse counts once, and the log reports recovery when calls succeed, although breakers are
// still open then.
func TestLogCountsCalls(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var w witness
		g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "0"}, {Name: "1"}, {Name: "2"}}, Logger: slog.New(slog.NewTextHandler(&w, nil))})
		failed := 0
		run := func(lasts time.Duration, answer error) {
			for began := time.Now(); time.Since(began) < lasts; time.Sleep(10 * time.Millisecond) {
				if g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return answer }) != nil {
					failed++
				}
			}
		}
		run(5*time.Second, nil)
		run(23*time.Second, grouptest.ErrDown)
		run(3*time.Second, nil)
		log, _ := w.told()
		end := regexp.MustCompile(`svc has recovered\. .* (\d+) of \d+ calls failed`).FindStringSubmatch(log)
		if end == nil {
			t.Fatalf("no end in\n%s", log)
		}
		if told, _ := strconv.Atoi(end[1]); told < failed*95/100 || told > failed*105/100 {
			t.Errorf("%d calls have failed, and the log says\n%s", failed, log)
		}
	})
}

// TestFailureOfALongCallIsLogged checks that the log counts a call that fails long after the last
// one began.
func TestFailureOfALongCallIsLogged(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var w witness
		g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Logger: slog.New(slog.NewTextHandler(&w, nil))})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_ = g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
			<-ctx.Done()
			return ctx.Err()
		})
		time.Sleep(10 * time.Second)
		w.says(t, 1, "total_failed=1")
	})
}

// failLate makes one call, among healthy ones, whose first attempt returns failure so late that its
// retry at another pod runs out of time. It returns the pod of the first attempt.
func (w *witness) failLate(t *testing.T, failure error) (pod string) {
	const deadline, failsAfter = time.Second, 650 * time.Millisecond
	const usualLatency, retryLatency = 200 * time.Millisecond, 400 * time.Millisecond
	g := grouptest.New(t, failover.Config{
		Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b"}, {Name: "c"}},
		Retry:     retry.Policy{MaxDelay: time.Millisecond}, // leaves time for the retry
		Logger:    slog.New(slog.NewTextHandler(w, nil)),
	})
	call := func(fn func(context.Context, failover.Endpoint) error) error {
		ctx, cancel := context.WithTimeout(t.Context(), deadline)
		defer cancel()
		return g.Do(ctx, fn)
	}
	callHealthyPods := func() {
		for range 300 {
			if err := call(func(ctx context.Context, _ failover.Endpoint) error { return testbed.Sleep(ctx, usualLatency) }); err != nil {
				t.Fatal(err)
			}
		}
	}

	callHealthyPods()
	var tried []string
	err := call(func(ctx context.Context, e failover.Endpoint) error {
		tried = append(tried, e.Name)
		if len(tried) > 1 {
			return testbed.Sleep(ctx, retryLatency)
		}
		time.Sleep(failsAfter)
		return failure
	})
	if !errors.Is(err, context.DeadlineExceeded) || len(tried) != 2 {
		t.Fatalf("the call has tried %v and returned %v, want two pods and a timeout", tried, err)
	}
	callHealthyPods()
	return tried[0]
}

func TestLogNamesThePodThatUsedUpTheDeadline(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var w witness
		pod := w.failLate(t, errors.New("connection reset"))
		w.says(t, 1, `calls failed; attempts have failed only at `+pod+`"`)
	})
}

func TestLogNamesNoPodIfADependencyUsedUpTheDeadline(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var w witness
		w.failLate(t, attempts.Mark{NoFault: true, Downstream: true}.On(errors.New("the database has failed")))
		w.says(t, 1, `calls failed"`)
	})
}
