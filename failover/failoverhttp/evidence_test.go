package failoverhttp_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// mockServer responds to one request.
type mockServer func(context.Context) *http.Response

// mockService is a group whose endpoints are named "0", "1" and so on.
type mockService struct {
	group     *failover.Group
	transport *failoverhttp.Transport
	servers   []mockServer
	requests  [4]atomic.Int64
}

// The difference between the priorities of successive endpoints.
const (
	asPods     = 0
	asStandbys = 1
)

func newMockService(t *testing.T, c failover.Config, step int, servers ...mockServer) *mockService {
	c.Logger = slog.New(slog.DiscardHandler)
	for i := range servers {
		c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: strconv.Itoa(i), URL: fmt.Sprintf("http://%d.test", i), Priority: i * step})
	}
	g, err := failover.New("svc", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	s := &mockService{group: g, servers: servers}
	s.transport = failoverhttp.NewTransport(g, s)
	return s
}

func (s *mockService) RoundTrip(r *http.Request) (*http.Response, error) {
	if trace := httptrace.ContextClientTrace(r.Context()); trace != nil {
		trace.GetConn(r.URL.Host + ":80")
		trace.GotConn(httptrace.GotConnInfo{})
	}
	return s.serve(r.Context(), r.URL.Host)
}

func (s *mockService) serve(ctx context.Context, name string) (*http.Response, error) {
	i := name[0] - '0'
	s.requests[i].Add(1)
	time.Sleep(5 * ms)
	resp := s.servers[i](ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return resp, nil
}

func (s *mockService) send(ctx context.Context, method string) error {
	r, _ := http.NewRequestWithContext(ctx, method, "http://svc/", nil)
	resp, err := s.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return &failoverhttp.StatusError{StatusCode: resp.StatusCode}
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

func (s *mockService) post(ctx context.Context) error { return s.send(ctx, "POST") }

// doAndReport makes a call without the transport.
func (s *mockService) doAndReport(ctx context.Context) error {
	var resp *http.Response
	var endpoint string
	err := s.group.Do(ctx, func(_ context.Context, e failover.Endpoint) (err error) {
		endpoint = e.Name
		resp, err = s.serve(ctx, e.Name)
		return err
	})
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	s.group.Report(endpoint, err)
	return err
}

// lostShare makes rate calls a second at uneven intervals, and returns the share that fails.
func lostShare(rate, seconds int, timeout time.Duration, call func(context.Context) error) float64 {
	var wg sync.WaitGroup
	var lost atomic.Int64
	for range rate * seconds {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			if call(ctx) != nil {
				lost.Add(1)
			}
		})
		time.Sleep(random.N(2 * time.Second / time.Duration(rate)))
	}
	wg.Wait()
	return float64(lost.Load()) / float64(rate*seconds)
}

func wantShare(t *testing.T, what string, got, limit float64) {
	t.Helper()
	if got > limit {
		t.Errorf("%s: %.1f %% of the calls, want at most %.1f %%", what, 100*got, 100*limit)
	}
}

// atEachRate runs a test with little and with much traffic.
func atEachRate(t *testing.T, name string, test func(t *testing.T, rate, seconds int)) {
	for rate, seconds := range map[int]int{1: 300, 20: 60, 1000: 6} {
		t.Run(fmt.Sprint(name, "/", rate), func(t *testing.T) {
			if rate == 1000 {
				testenv.ThoroughOnly(t)
			}
			virtualtime.Test(t, func(t *testing.T) { test(t, rate, seconds) })
		})
	}
}

// emptyBody ends with the error of its function.
type emptyBody func() error

func (b emptyBody) Read([]byte) (int, error) { return 0, b() }
func (emptyBody) Close() error               { return nil }

func servesAll(context.Context) *http.Response { return respond(200) }

// cutsBodies returns a server whose responses take some time, after which a share of them breaks.
func cutsBodies(share float64, after time.Duration) mockServer {
	return func(ctx context.Context) *http.Response {
		return &http.Response{StatusCode: 200, Header: http.Header{}, ContentLength: -1, Body: emptyBody(func() error {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(after):
			}
			if random.Float64() < share {
				return io.ErrUnexpectedEOF
			}
			return io.EOF
		})}
	}
}

func throttlesAll(retryAfter ...string) mockServer {
	return func(context.Context) *http.Response {
		return &http.Response{StatusCode: 429, Header: http.Header{"Retry-After": retryAfter}, Body: http.NoBody}
	}
}

func recoversAfter(d time.Duration, faulty mockServer) mockServer {
	start := time.Now()
	return func(ctx context.Context) *http.Response {
		if time.Since(start) < d {
			return faulty(ctx)
		}
		return servesAll(ctx)
	}
}

func TestCallsLeaveAFaultyPrimaryAndReturn(t *testing.T) {
	testenv.ThoroughOnly(t)
	own := breaker.Config{ConsecutiveFailures: 5, OpenTimeout: 10 * time.Second}
	for name, c := range map[string]struct {
		primary mockServer
		report  bool
		stall   time.Duration
		breaker breaker.Config
	}{
		"cut":                      {primary: cutsBodies(1, 300*ms)},
		"cut, Report":              {primary: cutsBodies(1, 300*ms), report: true},
		"half cut":                 {primary: cutsBodies(0.5, 300*ms)},
		"half cut, Report":         {primary: cutsBodies(0.5, 300*ms), report: true},
		"cut, own breaker":         {primary: cutsBodies(1, 300*ms), breaker: own},
		"cut, own breaker, Report": {primary: cutsBodies(1, 300*ms), breaker: own, report: true},
		"stalled":                  {primary: cutsBodies(1, time.Hour), stall: 500 * ms},
		"429":                      {primary: throttlesAll()},
		"429 with a pause":         {primary: throttlesAll("5")},
		"429, own breaker":         {primary: throttlesAll("5"), breaker: own},
	} {
		atEachRate(t, name, func(t *testing.T, rate, seconds int) {
			primary := recoversAfter(time.Duration(seconds)*time.Second, c.primary)
			s := newMockService(t, failover.Config{Breaker: c.breaker}, asStandbys, primary, servesAll)
			s.transport.StallTimeout = c.stall
			call := s.post
			if c.report {
				call = s.doAndReport
			}
			limit := 0.15 + 2/float64(seconds)
			if c.breaker.OpenTimeout > 0 && rate == 1 {
				// The breaker probes with one call in eleven. The headers of each probe close it, so the
				// calls that arrive before the body breaks are lost too: 12.6 % in all, give or take 1 %.
				limit = 0.19
			}
			wantShare(t, "lost in the fault", lostShare(rate, seconds, time.Minute, call), limit)
			lostShare(1, 100, time.Minute, call)
			s.requests[1].Store(0)
			wantShare(t, "lost afterwards", lostShare(1, 20, time.Minute, call), 0)
			wantShare(t, "still at the standby", float64(s.requests[1].Load())/20, 0)
		})
	}
}

func TestCallsLeaveAPrimaryThatCutsLongResponses(t *testing.T) {
	for name, call := range map[string]func(*mockService, context.Context) error{"HTTP": (*mockService).post, "Report": (*mockService).doAndReport} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newMockService(t, failover.Config{}, asStandbys, cutsBodies(1, 20*time.Second), servesAll)
			wantShare(t, name, lostShare(5, 600, time.Minute, func(ctx context.Context) error { return call(s, ctx) }), 0.12)
		})
	}
}

func TestHarmlessBreaksMoveNoCalls(t *testing.T) {
	atEachRate(t, "rare", func(t *testing.T, rate, seconds int) {
		s := newMockService(t, failover.Config{}, asStandbys, cutsBodies(0.02, 300*ms), servesAll)
		lostShare(rate, seconds, time.Minute, s.post)
		wantShare(t, "moved", float64(s.requests[1].Load())/float64(rate*seconds), 0)
	})
	virtualtime.Test(t, func(t *testing.T) {
		s := newMockService(t, failover.Config{}, asStandbys, cutsBodies(1, time.Hour), servesAll)
		lostShare(1, 4000, 2*time.Hour, s.post)
		wantShare(t, "moved by streams of an hour", float64(s.requests[1].Load())/4000, 0)
	})
}

func TestAnOnlyEndpointThatCutsSomeResponsesKeepsItsCalls(t *testing.T) {
	for _, share := range []float64{0.2, 0.5} {
		atEachRate(t, fmt.Sprint(share), func(t *testing.T, rate, seconds int) {
			s := newMockService(t, failover.Config{}, asPods, cutsBodies(share, 300*ms))
			wantShare(t, "lost", lostShare(rate, seconds, 5*time.Second, s.post), share+0.1)
		})
	}
}

func TestACallWaitsForTheShortestOfThreePauses(t *testing.T) {
	for _, pauses := range [][]int{{2, 8, 60}, {2, 60, 8}, {8, 2, 60}, {60, 2, 8}, {8, 60, 2}, {60, 8, 2}} {
		virtualtime.Test(t, func(t *testing.T) {
			var servers []mockServer
			for _, p := range pauses {
				servers = append(servers, recoversAfter(time.Duration(p)*time.Second, throttlesAll(strconv.Itoa(p))))
			}
			s := newMockService(t, failover.Config{}, asStandbys, servers...)
			get := func(ctx context.Context) error { return s.send(ctx, "GET") }
			wantShare(t, fmt.Sprint("lost with the pauses ", pauses), lostShare(1, 10, 5*time.Second, get), 0)
		})
	}
}

// limitedTo returns a server for perSecond requests. If its queue is long, it sheds further requests
// with the given status, unless that is 0.
func limitedTo(perSecond float64, status int) mockServer {
	var mu sync.Mutex
	var free time.Time
	each := time.Duration(float64(time.Second) / perSecond)
	return func(ctx context.Context) *http.Response {
		mu.Lock()
		wait := max(time.Until(free), 0) + each
		if status != 0 && wait > 8*each {
			mu.Unlock()
			return respond(status)
		}
		free = time.Now().Add(wait)
		mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
		return respond(200)
	}
}

func onlyTheFirstPasses(_ context.Context, e failover.Endpoint) error {
	if e.Name != "0" {
		return errors.New("not ready")
	}
	return nil
}

func TestAWrongCheckDoesNotOverloadTheLastPod(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, c := range []struct {
		capacity float64 // of one pod, as a share of all calls
		status   int
		timeout  time.Duration
	}{
		{0.5, 0, 0}, {0.5, 0, time.Second}, {0.93, 0, time.Second}, {0.5, 429, time.Second},
		{0.5, 503, 0}, {0.93, 503, time.Second}, {0.93, 429, 0},
	} {
		atEachRate(t, fmt.Sprint(c), func(t *testing.T, rate, seconds int) {
			scale := max(8/rate, 1) // Servers for so few calls are slow.
			lost := func(check failover.HealthCheck) float64 {
				pod := func() mockServer { return limitedTo(c.capacity*float64(rate), c.status) }
				config := failover.Config{HealthCheck: check, Retry: retry.Policy{AttemptTimeout: time.Duration(scale) * c.timeout}}
				return lostShare(rate, seconds, time.Duration(3*scale)*time.Second, newMockService(t, config, asPods, pod(), pod(), pod(), pod()).post)
			}
			// The overload shows only in lost calls. At one call a second it takes 9 to 20, depending on the seed.
			wantShare(t, "lost to the check", lost(failover.HealthCheck{Check: onlyTheFirstPasses})-lost(failover.HealthCheck{}), 0.03+18/float64(rate*seconds))
		})
	}
}

func TestADrainOutlastsOccasionalErrors(t *testing.T) {
	for _, status := range []int{429, 500, 503} {
		virtualtime.Test(t, func(t *testing.T) {
			var n atomic.Int64
			ready := func(context.Context) *http.Response {
				if n.Add(1)%20 == 0 {
					return respond(status)
				}
				return respond(200)
			}
			s := newMockService(t, failover.Config{HealthCheck: failover.HealthCheck{Check: onlyTheFirstPasses}}, asPods, ready, servesAll)
			time.Sleep(3 * time.Second)
			lostShare(20, 50, time.Minute, s.post)
			wantShare(t, fmt.Sprint("at the drained pod after ", status), float64(s.requests[1].Load())/1000, 0)
		})
	}
}

func TestLocalErrorsAreFailedCallsAndNoEvidence(t *testing.T) {
	errLocal := errors.New("local")
	for name, base := range map[string]http.RoundTripper{
		"signer": failoverhttp.Wrap(offline(t), func(http.RoundTripper) http.RoundTripper {
			return stub(func(*http.Request) (*http.Response, error) { return nil, errLocal })
		}),
		"request body": stub(func(r *http.Request) (*http.Response, error) {
			_, err := io.ReadAll(r.Body)
			return nil, err
		}),
		"no response": stub(func(*http.Request) (*http.Response, error) { return nil, nil }),
	} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newMockService(t, failover.Config{}, asStandbys, servesAll, servesAll)
			rt := failoverhttp.NewTransport(s.group, base)
			lostShare(15, 1, time.Second, func(ctx context.Context) error {
				r, _ := http.NewRequestWithContext(ctx, "POST", "http://svc/", emptyBody(func() error { return errLocal }))
				_, err := rt.RoundTrip(r)
				return err
			})
			if got := s.group.Status(); got.Calls.Failed != 15 || got.Calls.Succeeded != 0 || got.Cause != "" {
				t.Errorf("%s: calls %+v and cause %q, want 15 failed calls and no cause", name, got.Calls, got.Cause)
			}
		})
	}
}
