package failover_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// middleTier is a server that works for a while, and then calls a dependency. Its clients wait for a second.
type middleTier struct {
	group   *failover.Group
	handler http.Handler

	mu            sync.Mutex
	work, latency time.Duration
	status        int // of the dependency; with 500, that blames a dependency of its own
}

// blameDependency returns the response of a server whose own call has failed. It may name the called service.
func blameDependency(r *http.Request, because ...string) *http.Response {
	header := http.Header{httpheader.Fault: {httpheader.Below}, httpheader.Because: because}
	return &http.Response{StatusCode: http.StatusInternalServerError, Header: header, Body: http.NoBody, Request: r}
}

func newMiddleTier(t *testing.T, dependency string) *middleTier {
	endpoints := []failover.Endpoint{{URL: "http://dependency", Internal: true}}
	g, err := failover.New(dependency, failover.Config{Endpoints: endpoints, Logger: grouptest.Quick().Logger})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	m := &middleTier{group: g, latency: 50 * time.Millisecond, status: http.StatusOK}
	client := &http.Client{Transport: failoverhttp.NewTransport(g, calltest.Transport(func(r *http.Request) (*http.Response, error) {
		_, latency, status := m.state()
		if err := testbed.Sleep(r.Context(), latency); err != nil {
			return nil, err
		}
		if status == http.StatusInternalServerError {
			return blameDependency(r), nil
		}
		return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
	}))}
	m.handler = retryhttp.Internal(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		work, _, _ := m.state()
		time.Sleep(work)
		if testbed.Get(r.Context(), client, "http://dependency/") != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	return m
}

func (m *middleTier) state() (work, latency time.Duration, status int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.work, m.latency, m.status
}

func (m *middleTier) set(work, latency time.Duration, status int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.work, m.latency, m.status = work, latency, status
}

// serve handles a request, and returns the response.
func (m *middleTier) serve(ctx context.Context) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", http.NoBody)
	r.Header.Set(retryhttp.Timeout, "1000")
	w := httptest.NewRecorder()
	m.handler.ServeHTTP(w, r)
	return w
}

// warmUp lets the server learn the usual latency of its dependency.
func (m *middleTier) warmUp(ctx context.Context, latency time.Duration) {
	m.set(0, latency, http.StatusOK)
	for range 100 {
		m.serve(ctx)
	}
}

func TestAServerNamesTheCallThatHasMadeItsRequestFail(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		name          string
		usualLatency  time.Duration
		work, latency time.Duration
		status        int
		named         bool
		culprit       inspect.CulpritKind
	}{
		{"throttles", 50 * ms, 0, 50 * ms, http.StatusTooManyRequests, true, inspect.CulpritService},
		{"is-slow", 900 * ms, 0, 1100 * ms, http.StatusOK, true, inspect.CulpritService},
		{"has-too-little-time", 600 * ms, 450 * ms, 600 * ms, http.StatusOK, false, ""},
		{"has-no-time", 50 * ms, 960 * ms, 50 * ms, http.StatusOK, false, ""},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			m := newMiddleTier(t, tc.name)
			m.warmUp(t.Context(), tc.usualLatency)
			m.set(tc.work, tc.latency, tc.status)
			w := m.serve(t.Context())
			if named := len(retryhttp.ReadBecause(w.Header())) > 0; w.Code == http.StatusOK || named != tc.named {
				t.Errorf("a dependency that %s: the response is %d with %v", tc.name, w.Code, w.Header())
			}
			if retryhttp.FaultBelow(w.Header()) {
				t.Errorf("a dependency that %s excuses the server, although no attempt counts against it", tc.name)
			}
			for range 15 {
				m.serve(t.Context())
			}
			if st := m.group.Status(); st.Culprit.Kind != tc.culprit {
				t.Errorf("a dependency that %s: the status is %+v", tc.name, st)
			}
		})
	}
}

// A dependency that has too little time passes that on to its own calls, and then blames those.
func TestAServerDoesNotPassOnTheBlameOfADependencyThatHadTooLittleTime(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		name          string
		usualLatency  time.Duration
		work, latency time.Duration
		named         bool
	}{
		{"had-too-little-time", 50 * ms, 960 * ms, 38 * ms, false},
		{"had-even-less-time", 50 * ms, 985 * ms, 12 * ms, false}, // Each server in a chain rounds the timeout down.
		{"has-failed-at-once", 50 * ms, 960 * ms, 5 * ms, true},
		{"had-little-but-enough-time", 5 * ms, 920 * ms, 75 * ms, true},
		{"had-all-the-time", 850 * ms, 0, 800 * ms, true},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			m := newMiddleTier(t, tc.name)
			m.warmUp(t.Context(), tc.usualLatency)
			m.set(tc.work, tc.latency, http.StatusInternalServerError)
			w := m.serve(t.Context())
			if named := len(retryhttp.ReadBecause(w.Header())) > 0; named != tc.named {
				t.Errorf("a dependency that %s: the response is %d with %v", tc.name, w.Code, w.Header())
			}
			if !retryhttp.FaultBelow(w.Header()) {
				t.Errorf("a dependency that %s does not excuse the server: the response has %v", tc.name, w.Header())
			}
		})
	}
}

// twoPods calls a service with the pods a and b, each of which can fail because of its dependency db.
type twoPods struct {
	t      *testing.T
	group  *failover.Group
	client *http.Client

	aFails, bFails atomic.Bool
}

func newTwoPods(t *testing.T) *twoPods {
	endpoints := []failover.Endpoint{{Name: "a", URL: "http://a", Internal: true}, {Name: "b", URL: "http://b", Internal: true}}
	g, err := failover.New("orders", failover.Config{Endpoints: endpoints, Logger: grouptest.Quick().Logger})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	p := &twoPods{t: t, group: g}
	fails := map[string]*atomic.Bool{"a": &p.aFails, "b": &p.bFails}
	p.client = &http.Client{Transport: failoverhttp.NewTransport(g, calltest.Transport(func(r *http.Request) (*http.Response, error) {
		time.Sleep(10 * time.Millisecond)
		if fails[r.URL.Host].Load() {
			return blameDependency(r, "db"), nil
		}
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
	}))}
	return p
}

// wants makes calls for some time, and then checks the kind of the culprit.
func (p *twoPods) wants(after time.Duration, kind inspect.CulpritKind) {
	p.t.Helper()
	for end := time.Now().Add(after); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		_ = testbed.Get(p.t.Context(), p.client, "http://orders/")
	}
	if st := p.group.Status(); st.Culprit.Kind != kind {
		p.t.Errorf("the culprit is %+v, want the kind %q; the summary is %q", st.Culprit, kind, st.Summary)
	}
}

func TestAPodThatAloneBlamesADependencyIsTheCulprit(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p := newTwoPods(t)
		p.wants(5*time.Second, "")
		p.aFails.Store(true)
		p.wants(8*time.Second, inspect.CulpritEndpoint)
	})
}

// An overloaded dependency can serve one pod and reject the other for a while.
func TestTheRecoveryOfOnePodDoesNotClearTheDependencyAtOnce(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p := newTwoPods(t)
		p.wants(5*time.Second, "")
		p.aFails.Store(true)
		p.bFails.Store(true)
		p.wants(5*time.Second, inspect.CulpritDependency)
		p.bFails.Store(false)
		p.wants(15*time.Second, inspect.CulpritDependency)
		p.wants(time.Minute, inspect.CulpritEndpoint) // It takes a failed probe.
	})
}
