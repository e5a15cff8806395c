package routing

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
)

// stuckCase is an incident from 5 s on at the endpoints whose names begin with a. Calls have 6 s.
type stuckCase struct {
	config   failover.Config
	interval time.Duration // between calls; 25 ms if 0
	pause    time.Duration
	standby  func(*pausingPrimary) time.Duration // the latency of the others; 20 ms if nil
	method   string
	header   http.Header
	body     string // the requests' body, if they have one
	chunked  bool   // its length is not declared
	mark     func(context.Context) context.Context
}

// run returns how many calls have failed, and how many requests were cancelled before their deadline.
func (c stuckCase) run(t *testing.T) (failed, cancelled int) {
	p := pauseFor(c.pause)
	if c.standby != nil {
		p.standby = func() time.Duration { return c.standby(p) }
	}
	var early atomic.Int32
	transport := failoverhttp.NewTransport(calltest.NewGroup(t, c.config), calltest.Transport(func(r *http.Request) (*http.Response, error) {
		err := p.serve(r.Context(), failover.Endpoint{Name: r.URL.Host[:1]})
		if err == nil {
			return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
		}
		if strings.Contains(context.Cause(r.Context()).Error(), "another can take the call") {
			early.Add(1)
		}
		return nil, err
	}))
	call := calltest.Request(calltest.Transport(func(r *http.Request) (*http.Response, error) {
		if c.header != nil {
			r.Header = c.header.Clone()
		}
		if c.body != "" {
			c.addBody(r)
		}
		if c.mark != nil {
			r = r.WithContext(c.mark(r.Context()))
		}
		return transport.RoundTrip(r)
	}), c.method)
	if c.interval == 0 {
		c.interval = 25 * ms
	}
	failed = calltest.Failures(int(12*time.Second/c.interval), c.interval, 6*time.Second, call)
	return failed, int(early.Load())
}

func (c stuckCase) addBody(r *http.Request) {
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(c.body)), nil }
	r.Body = io.NopCloser(strings.NewReader(c.body))
	if !c.chunked {
		r.ContentLength = int64(len(c.body))
	}
}

func endpointsNamed(preferred, standby string) (all []failover.Endpoint) {
	for priority, names := range []string{preferred, standby} {
		for name := range strings.FieldsSeq(names) {
			all = append(all, failover.Endpoint{Name: name, URL: "http://" + name, Priority: priority})
		}
	}
	return all
}

// oneAtATime returns the latency of a server that needs d for each request.
func oneAtATime(d time.Duration) func(*pausingPrimary) time.Duration {
	var server calltest.FIFOServer
	return func(*pausingPrimary) time.Duration { return server.Occupy(d) }
}

func TestStuckReadsMove(t *testing.T) {
	for name, c := range map[string]stuckCase{
		"to a standby":             {},
		"at 3 calls a second":      {interval: 333 * ms},
		"at 200 calls a second":    {interval: 5 * ms},
		"to a sibling":             {config: failover.Config{Endpoints: endpointsNamed("a1 a2 a3 b", "")}},
		"from a zone of pods":      {config: failover.Config{Endpoints: endpointsNamed("a1 a2 a3", "b1 b2 b3")}},
		"to a distant standby":     {standby: func(*pausingPrimary) time.Duration { return 150 * ms }},
		"by a caller's WithResend": {method: http.MethodPut, mark: failoverhttp.WithResend},
		"with a small body":        {method: http.MethodPut, mark: failoverhttp.WithResend, body: "small"},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			c.pause = time.Hour
			if failed, cancelled := c.run(t); failed > 0 {
				t.Errorf("%d calls have failed, and %d requests were cancelled", failed, cancelled)
			}
		})
	}
}

func TestWhichRequestsWaitOutAPause(t *testing.T) {
	policy := func(p retry.Policy) failover.Config { return failover.Config{Retry: p} }
	for name, c := range map[string]stuckCase{
		"a short pause":     {pause: 2500 * ms},
		"writes":            {method: http.MethodPost},
		"keyed writes":      {method: http.MethodPost, header: http.Header{"Idempotency-Key": {"1"}}},
		"large uploads":     {method: http.MethodPut, mark: failoverhttp.WithResend, body: strings.Repeat("x", 5<<20)},
		"chunked uploads":   {method: http.MethodPut, mark: failoverhttp.WithResend, body: "small", chunked: true},
		"long polls":        {mark: breaker.WithLongPoll},
		"no deadline":       {mark: context.WithoutCancel},
		"one attempt":       {config: policy(retry.Policy{MaxAttempts: 1})},
		"an AttemptTimeout": {config: policy(retry.Policy{AttemptTimeout: 5 * time.Second})},
		"a Retryable":       {config: policy(retry.Policy{Retryable: func(error) bool { return false }})},
		"a slow standby":    {standby: func(*pausingPrimary) time.Duration { return 1600 * ms }},
		"a shared database": {standby: func(p *pausingPrimary) time.Duration { return max(time.Until(p.ends), 0) + 20*ms }},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			if c.pause == 0 {
				c.pause = 4500 * ms
			}
			if failed, cancelled := c.run(t); failed > 0 || cancelled > 0 {
				t.Errorf("%d calls have failed, and %d requests were cancelled", failed, cancelled)
			}
		})
	}
}

func TestAPauseLosesNoReadToASmallStandby(t *testing.T) {
	limited := endpointsNamed("a", "b")
	limited[1].Capacity = 10
	for name, c := range map[string]stuckCase{
		"with half of the capacity": {standby: oneAtATime(50 * ms)},
		"with few calls":            {interval: 300 * ms, standby: oneAtATime(600 * ms)},
		"with a Capacity":           {config: failover.Config{Endpoints: limited}},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			c.pause = 4500 * ms
			if failed, cancelled := c.run(t); failed > 0 {
				t.Errorf("%d calls have failed, and %d requests were cancelled", failed, cancelled)
			}
		})
	}
}
