package otel_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
)

// fixedResponse is a transport that always returns the same status and body.
type fixedResponse struct {
	status int
	body   io.Reader
}

func (f fixedResponse) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: f.status, Header: http.Header{}, Body: io.NopCloser(f.body), ContentLength: -1, Request: r}, nil
}

// stalledBody outlasts the caller's deadline.
type stalledBody struct{}

func (stalledBody) Read([]byte) (int, error) {
	time.Sleep(time.Second)
	return 0, context.DeadlineExceeded
}

// TestFailureCounter checks the calls that the released histogram counts as successes.
func TestFailureCounter(t *testing.T) {
	for errorType, response := range map[string]fixedResponse{
		"429":              {http.StatusTooManyRequests, http.NoBody},
		"connection_reset": {http.StatusOK, iotest.ErrReader(io.ErrUnexpectedEOF)},
		"timeout":          {http.StatusOK, stalledBody{}},
		"":                 {http.StatusNotFound, http.NoBody},
	} {
		nettest.InVirtualTime(t, func(t testing.TB) {
			r := newReplica(t, &incidentKind{endpoints: []failover.Endpoint{{URL: "http://payments.test"}}}, true, nil)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
			defer cancel()
			request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://payments.test", nil)
			got, err := failoverhttp.NewTransport(r.group, response).RoundTrip(request)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, got.Body)
			_ = got.Body.Close()
			var failures, want string
			metrics := r.metrics()
			for series, value := range metrics {
				if strings.HasPrefix(series, "client.call.failure") {
					failures += series + value
				}
			}
			if errorType != "" {
				want = "client.call.failure{error.type=" + errorType + " service=payments}1 {call}"
			}
			if failures != want || metrics["client.call.duration{service=payments}"] == "" {
				t.Errorf("want %q and a duration without an error, got %v", want, metrics)
			}
		})
	}
}

// TestLongHang follows three replicas from waiting to failing fast.
func TestLongHang(t *testing.T) {
	nettest.InVirtualTime(t, func(t testing.TB) {
		k := incidentKinds["a hang"]
		k.deadline = 10 * time.Second
		r := newReplica(t, &k, false, nil)
		seeds := []string{r.cluster.Addr()}
		all := []*replica{r, newReplica(t, &k, false, seeds), newReplica(t, &k, false, seeds)}
		var broken atomic.Bool
		var calls sync.WaitGroup
		defer calls.Wait()
		load := func(lasts time.Duration) {
			for range lasts / callInterval {
				for _, r := range all {
					calls.Go(func() { r.call(&k, &broken) })
				}
				time.Sleep(callInterval)
			}
		}
		load(30 * time.Second)
		broken.Store(true)
		// Waiting ends 30 s after the first attempts have timed out, which takes a second.
		if load(30 * time.Second); r.group.Status().Waiting == 0 {
			t.Error("no call waits after 30 s")
		}
		if load(3 * time.Second); r.group.Status().Waiting > 0 {
			t.Error("calls still wait after 33 s")
		}
		load(10 * time.Second)

		const open = "shared circuit breaker is open"
		if got := r.metrics()["breaker.open{endpoint=eu service=payments}"]; got != "1 1" {
			t.Errorf("breaker.open is %q", got)
		}
		if x := r.group.Explain().String(); !strings.Contains(x, "\neu: its "+open) {
			t.Errorf("Explain: %s", x)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if last := r.rejections[len(r.rejections)-1]; !strings.Contains(last.Error(), open) {
			t.Errorf("error: %v", last)
		}
		if len(r.warnings) != 2 || !strings.Contains(r.warnings[0], "impact=delayed") || !strings.Contains(r.warnings[1], "impact=failing") {
			t.Errorf("want a warning of delays and one of failures, got\n%s", strings.Join(r.warnings, ""))
		}
	})
}

// TestLowFailureRate loses every 14th call, at one call a second. As many succeed only
// with a retry, and must not count.
func TestLowFailureRate(t *testing.T) {
	for _, entry := range []string{"Group.Do", "retry.Do"} {
		nettest.InVirtualTime(t, func(t testing.TB) {
			r := newReplica(t, new(incidentKinds["a hang"]), false, nil)
			do := func(ctx context.Context, fn func(context.Context) error) error {
				return r.group.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return fn(ctx) })
			}
			if entry == "retry.Do" {
				_ = r.group.Close()
				time.Sleep(5 * time.Minute) // until the cluster has forgotten the group
				p := retry.Policy{BaseDelay: time.Second, Budget: retry.NewBudget(retry.BudgetConfig{Service: "payments", Cluster: r.cluster})}
				do = func(ctx context.Context, fn func(context.Context) error) error { return retry.Do(ctx, p, fn) }
			}
			for i := 1; i <= 150; i++ {
				ctx, fails := t.Context(), i%7 == 0
				if i%14 == 0 {
					ctx = retry.WithMaxAttempts(ctx, 1)
				}
				_ = do(ctx, func(context.Context) (err error) {
					if fails {
						fails, err = false, errDown
					}
					return err
				})
				time.Sleep(time.Second)
				if s := r.cluster.Services()[0]; strings.Contains(s.Summary, " fail") != (i >= 14) {
					t.Fatalf("%s, call %d: %+v", entry, i, s)
				}
			}
			_ = r.cluster.Close()
			r.mu.Lock()
			defer r.mu.Unlock()
			if n := len(r.warnings); n < 3 || n > 4 || !strings.HasSuffix(r.warnings[n-1], "total_failed=10\n") {
				t.Errorf("%s: want a warning a minute and 10 failures, got\n%s", entry, strings.Join(r.warnings, ""))
			}
		})
	}
}
