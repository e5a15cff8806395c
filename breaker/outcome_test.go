package breaker_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

var errDown = errors.New("down")

// cluster is a cluster whose advice on endpoint a is whatever the test publishes.
type cluster struct{ clustertest.Cluster }

func newCluster() *cluster { return &cluster{clustertest.Of(upstream.NewService("svc"))} }

func (c *cluster) endpoint() *upstream.Endpoint { return c.Service.Endpoint("a") }

func in(c breaker.Cluster) breaker.Config { return breaker.Config{Service: "svc", Cluster: c} }

// row is the default number of consecutive failures that open a breaker.
const row = model.DefaultConsecutiveFailures

func times(n int, b *breaker.Breaker, err error) (ran int) {
	for range n {
		_ = b.Do(context.Background(), func(context.Context) error { ran++; return err })
	}
	return ran
}

type unsent struct{}

func (unsent) Error() string { return "not sent" }
func (unsent) NotSent() bool { return true }

// TestOutcomes checks what each way of ending a call counts as, by what is reported to the
// cluster.
func TestOutcomes(t *testing.T) {
	type counts struct{ ok, slow, fast uint64 }
	const none = time.Duration(0)
	hangs := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	after := func(d time.Duration, err error) func(context.Context) error {
		return func(context.Context) error { time.Sleep(d); return err }
	}
	classify := func(o breaker.Outcome) func(error) breaker.Outcome {
		return func(error) breaker.Outcome { return o }
	}
	for _, tc := range []struct {
		name             string
		config           breaker.Config
		deadline, cancel time.Duration // of the caller
		thr              time.Duration // latency up to which the cluster counts a response as healthy
		poll             bool          // marked by WithLongPoll
		fn               func(context.Context) error
		want             counts
	}{
		{name: "success", fn: after(0, nil), want: counts{ok: 1}},
		{name: "failure", fn: after(0, errDown), want: counts{fast: 1}},
		{name: "slow failure", fn: after(501*time.Millisecond, errDown), want: counts{slow: 1}},
		{name: "slow by the attempt timeout", config: breaker.Config{AttemptTimeout: 10 * time.Second}, fn: after(4*time.Second, errDown), want: counts{fast: 1}},
		{name: "timeout of its own", fn: after(0, context.DeadlineExceeded), want: counts{slow: 1}},
		{name: "marked neutral", fn: after(0, fmt.Errorf("call: %w", breaker.Neutral(errDown)))},
		{name: "an answer that no retry would change", fn: after(0, errNotFound), want: counts{ok: 1}},
		{name: "and nobody waits for it", cancel: time.Second, fn: after(2*time.Second, errNotFound)},
		{name: "a request to wait", fn: after(0, retry.Permanent(retry.After(breaker.Neutral(errDown), time.Second)))},
		{name: "refused further down", fn: after(0, fmt.Errorf("call: %w", unsent{}))},
		{name: "caller's cancel", cancel: 5 * time.Second, fn: hangs},
		{name: "cancel, whatever the error", cancel: time.Second, fn: after(2*time.Second, errDown)},
		{name: "cancelled, but went well", cancel: time.Second, fn: after(2*time.Second, nil), want: counts{ok: 1}},
		{name: "an error called Canceled", fn: after(0, context.Canceled), want: counts{fast: 1}},
		{name: "caller's deadline after long", deadline: 2 * time.Second, fn: hangs, want: counts{slow: 1}},
		{name: "caller's deadline after short", config: breaker.Config{AttemptTimeout: 5 * time.Second}, deadline: 2 * time.Second, fn: hangs},
		{name: "short, but longer than a healthy answer", config: breaker.Config{AttemptTimeout: 5 * time.Second}, deadline: 2 * time.Second,
			thr: time.Second, fn: hangs, want: counts{slow: 1}},
		{name: "longer than half, but not than a healthy answer", deadline: time.Second, thr: time.Second, fn: hangs},
		{name: "caller's deadline classified as neutral", config: breaker.Config{Classify: classify(breaker.OutcomeNeutral)}, deadline: 2 * time.Second, fn: hangs},
		{name: "and left to the default, whatever the error", config: breaker.Config{Classify: classify(breaker.OutcomeDefault)}, deadline: 2 * time.Second,
			fn: after(2*time.Second, errDown), want: counts{slow: 1}},
		{name: "caller's cancel is not classified", config: breaker.Config{Classify: classify(breaker.OutcomeFailure)}, cancel: 5 * time.Second, fn: hangs},
		{name: "long poll", poll: true, deadline: 2 * time.Second, thr: time.Second, fn: hangs},
		{name: "long poll that fails", poll: true, deadline: 2 * time.Second, fn: after(time.Second/2, errDown), want: counts{fast: 1}},
		{name: "classified as success", config: breaker.Config{Classify: classify(breaker.OutcomeSuccess)}, fn: after(0, errDown), want: counts{ok: 1}},
		{name: "classified as failure", config: breaker.Config{Classify: classify(breaker.OutcomeFailure)}, fn: after(0, nil), want: counts{fast: 1}},
		{name: "classified as neutral", config: breaker.Config{Classify: classify(breaker.OutcomeNeutral)}, fn: after(0, errDown)},
		{name: "classified as neutral, whatever is default", config: breaker.Config{Classify: classify(breaker.OutcomeNeutral)}, fn: after(0, errNotFound)},
		{name: "left to the default", config: breaker.Config{Classify: classify(breaker.OutcomeDefault)}, fn: after(0, errDown), want: counts{fast: 1}},
		{name: "panic", fn: func(context.Context) error { panic("boom") }, want: counts{fast: 1}},
		{name: "end of the goroutine", fn: func(context.Context) error { runtime.Goexit(); return nil }, want: counts{fast: 1}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				cl := newCluster()
				tc.config.Service, tc.config.Cluster = "svc", cl
				b := breaker.New("a", tc.config)
				cl.endpoint().Publish(model.Advice{AdmitRatio: model.AdmitAll, SlowFrom: tc.thr})
				ctx, stop := context.WithCancel(t.Context())
				if tc.cancel > none {
					time.AfterFunc(tc.cancel, stop)
				}
				if tc.deadline > none {
					ctx, stop = context.WithTimeout(ctx, tc.deadline)
				}
				if tc.poll {
					ctx = breaker.WithLongPoll(ctx)
				}
				done := make(chan struct{})
				go func() {
					defer close(done)
					defer func() { _ = recover() }()
					_ = b.Do(ctx, tc.fn)
				}()
				<-done
				stop()
				s := cl.endpoint().Sample()
				if got := (counts{s.Totals.OK, s.Totals.FailSlow, s.Totals.FailFast}); got != tc.want || s.Totals.Demand != 1 {
					t.Errorf("counted %+v of %d wanted; want %+v of 1", got, s.Totals.Demand, tc.want)
				}
				if resolved := s.Totals.OK + s.Totals.FailSlow + s.Totals.FailFast; s.TaggedSent != resolved {
					t.Errorf("%d sent, %d resolved", s.TaggedSent, resolved)
				}
			})
		})
	}
}

// errNotFound is a "not found" response, marked as failoverhttp and failovergrpc do.
var errNotFound = retry.Permanent(breaker.Neutral(errors.New("no such token")))

// TestNotFoundCountsAsSuccess checks that a few failures do not open the breaker of a service that
// mostly responds "not found", and that the breaker closes again after an outage.
func TestNotFoundCountsAsSuccess(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("a", breaker.Config{})
		for range 100 {
			if times(49, b, errNotFound)+times(1, b, errDown) != 50 {
				t.Fatalf("calls are refused while one in 50 fails: %+v", b.Status())
			}
		}
		times(row, b, errDown)
		if b.State() != breaker.Open {
			t.Fatalf("it is %v in an outage", b.State())
		}
		time.Sleep(11*time.Second + 1)
		if times(1, b, errNotFound); b.State() != breaker.Closed {
			t.Errorf("it is %v after the outage", b.State())
		}
	})
}

func TestNeutralOutcomesNeverOpen(t *testing.T) {
	b := breaker.New("a", breaker.Config{})
	if got := times(100, b, breaker.Neutral(errDown)); got != 100 || b.State() != breaker.Closed {
		t.Errorf("%d ran, %v", got, b.State())
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		_ = b.Do(ctx, func(context.Context) error { return ctx.Err() })
	}
	if b.State() != breaker.Closed {
		t.Error("cancelled calls opened it")
	}
	if err := breaker.Neutral(errDown); !errors.Is(err, errDown) || err.Error() != "down" || breaker.Neutral(nil) != nil {
		t.Error("Neutral changes more than the meaning")
	}
}

func TestPanicsCountAndGoOn(t *testing.T) {
	b := breaker.New("a", breaker.Config{})
	for range row {
		func() {
			defer func() {
				if got := recover(); got != "boom" {
					t.Errorf("recovered %v", got)
				}
			}()
			_ = b.Do(t.Context(), func(context.Context) error { panic("boom") })
		}()
	}
	if b.State() != breaker.Open {
		t.Errorf("ten panics leave it %v", b.State())
	}
}

func TestReport(t *testing.T) {
	cl := newCluster()
	b := breaker.New("a", breaker.Config{Service: "svc", Cluster: cl, ConsecutiveFailures: 3,
		Classify: func(error) breaker.Outcome { return breaker.OutcomeDefault }})
	b.Report(nil)
	b.Report(breaker.Neutral(errDown))
	if got := cl.endpoint().Sample().Totals; got != (model.Totals{}) {
		t.Errorf("nil and neutral news counted %+v", got)
	}
	for range 5 {
		b.Report(errDown)
	}
	if got := cl.endpoint().Sample().Totals.FailFast; got != 5 || b.State() != breaker.Open {
		t.Errorf("%d failures counted, %v", got, b.State())
	}
}
