package gossip

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// scene simulates several processes that gossip and call a server. It records the notifications that
// they get from the coordination.
type scene struct {
	t         testing.TB
	server    *httptest.Server
	service   string
	stewarded []string   // the aggregators before the incident
	patients  []*process // the processes that have not crashed
	log       eventLog

	mu      sync.Mutex
	stalled chan struct{} // closed when the server recovers; nil while it is healthy

	stop chan struct{}
	end  func() // stops the background goroutines and waits for them
	done sync.WaitGroup
}

// process is one process of a scene.
type process struct {
	id      int
	cluster *opened
	seen    *upstream.Endpoint
	client  *http.Client
	dead    chan struct{}
	alone   time.Time // since when its requests fail with fewer than two fresh verdicts; guarded by the eventLog's lock
}

// newScene starts n processes, which gossip over the network that ctx carries.
func newScene(ctx context.Context, t testing.TB, n int) *scene {
	s := &scene{t: t, stop: make(chan struct{}), log: eventLog{decided: map[int]int{}, health: map[int]diagnostics.Health{}}}
	s.server = nettest.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		stalled := s.stalled
		s.mu.Unlock()
		if stalled != nil {
			select {
			case <-stalled:
			case <-r.Context().Done():
			}
		}
	}))
	s.end = sync.OnceFunc(func() {
		close(s.stop)
		s.done.Wait()
	})
	t.Cleanup(s.end)
	var seeds []string
	for id := range n {
		p := &process{id: id, dead: make(chan struct{})}
		var err error
		p.cluster, err = joinOpen(ctx, Config{
			Cluster: "test", Bind: "127.0.0.1:0", Seeds: seeds, Logger: slog.New(slog.DiscardHandler),
			Hooks: Hooks{
				ModeChange:     func(Mode, Mode, string) { s.log.add(line{id: id, what: "mode"}) },
				MembersChanged: func(int) { s.log.add(line{id: id, what: "members"}) },
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = p.cluster.Close() })
		seeds = append(seeds, p.cluster.Addr())
		s.patients = append(s.patients, p)
	}
	s.waitFor("the members to meet", func(p *process) bool { return p.cluster.Health().Members == n })
	return s
}

// serve makes all processes call a service at the server from now on, and waits until they receive
// verdicts from its aggregators.
func (s *scene) serve(service string) {
	s.t.Helper()
	s.service = service
	for _, p := range s.patients {
		config := failover.Config{
			Endpoints: []failover.Endpoint{{Name: "a", URL: s.server.URL}},
			Cluster:   p.cluster,
			Queue:     failover.QueueConfig{MaxWait: -1},
			Breaker: breaker.Config{Hooks: breaker.Hooks{
				Refused: func(_ context.Context, e *breaker.OpenError) { s.failed(p, e) },
			}},
		}
		config.Retry.AttemptTimeout, config.Retry.MaxAttempts = 200*time.Millisecond, 2
		config.Retry.Hooks.CallEnd = func(_ context.Context, c retry.CallInfo) {
			var open *breaker.OpenError
			switch {
			case errors.As(c.Err, &open) && open.Retry: // a retry was refused; the breaker's hook is not called for that
				s.failed(p, open)
			case errors.Is(c.Err, retry.ErrRetriesOff):
				s.failed(p, &breaker.OpenError{Endpoint: "a", Source: inspect.SourceCluster, Retry: true})
			}
		}
		g, err := failover.New(service, config)
		if err != nil {
			s.t.Fatal(err)
		}
		base := http.DefaultTransport.(*http.Transport).Clone()
		base.Proxy = nil
		base.DialContext = func(_ context.Context, _, addr string) (net.Conn, error) { return nettest.Dial(s.t, addr) }
		s.t.Cleanup(base.CloseIdleConnections)
		p.client = &http.Client{Transport: failoverhttp.NewTransport(g, base).Only("svc")}
		p.seen = upstream.Resolve(p.cluster, service).Endpoint("a")
		s.background(func(stop <-chan struct{}) { s.drive(p, stop) })
	}
	s.waitFor("stewards to be heard", func(p *process) bool {
		h := diagnostics.Of(p.cluster).Health()
		return h.Endpoints == 1 && h.Coverage == 1 && h.Mode == ModeCoordinated
	})
}

// background runs f until the end of the test.
func (s *scene) background(f func(stop <-chan struct{})) { s.done.Go(func() { f(s.stop) }) }

// drive makes a process's calls without waiting for earlier ones to end. In between it records the
// notifications that the process gets from the coordination.
func (s *scene) drive(p *process, stop <-chan struct{}) {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	every := time.NewTicker(10 * time.Millisecond)
	defer every.Stop()
	for n := 0; ; n++ {
		select {
		case <-stop:
			return
		case <-p.dead:
			return
		case <-every.C:
		}
		s.log.mu.Lock()
		s.log.look(p)
		s.log.mu.Unlock()
		if n%50 == 0 { // low traffic, so that the process follows the cluster's verdicts
			calls.Go(func() {
				req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://svc/", http.NoBody)
				if err != nil {
					return
				}
				if resp, err := p.client.Do(req); err == nil {
					_, _ = io.Copy(io.Discard, resp.Body)
					_ = resp.Body.Close()
				}
			})
		}
	}
}

// failed records a request that failed because of the coordination. It runs on the goroutine of
// that request, before the caller knows.
func (s *scene) failed(p *process, e *breaker.OpenError) {
	if e.Window > 0 {
		return // the process has decided that itself
	}
	alone := !p.seen.Advice().Coordinated()
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	if !alone {
		p.alone = time.Time{}
	} else if p.alone.IsZero() {
		p.alone = time.Now()
	}
	s.log.look(p)
	alone = alone && time.Since(p.alone) > 2*tick // Health is up to a tick old
	s.log.lines = append(s.log.lines, line{id: p.id, what: "failure", refusal: e, alone: alone})
}

// stall makes the server unresponsive until recover.
func (s *scene) stall() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stewarded = s.patients[0].top(s.service)
	s.stalled = make(chan struct{})
	s.log.mu.Lock()
	s.log.stalled = true
	s.log.mu.Unlock()
}

func (s *scene) recover() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.stalled)
	s.stalled = nil
}

// top returns a service's aggregators according to this process.
func (p *process) top(service string) []string {
	var names []string
	for _, m := range p.cluster.Members() {
		names = append(names, m.Name)
	}
	return member.NewRoster(names).Top(service)
}

func (s *scene) find(name string) *process {
	s.t.Helper()
	i := slices.IndexFunc(s.patients, func(p *process) bool { return p.cluster.name == name })
	if i < 0 {
		s.t.Fatalf("there is no %s", name)
	}
	return s.patients[i]
}

// crash ends a process without notifying the others.
func (s *scene) crash(p *process) {
	close(p.dead)
	_ = p.cluster.Close()
	s.patients = slices.DeleteFunc(s.patients, func(o *process) bool { return o == p })
}

// waitFor waits until a condition is true for all processes. It waits longer than other tests do,
// because memberlist needs more time to declare a member dead if only few members are left to
// confirm it.
func (s *scene) waitFor(what string, so func(*process) bool) {
	s.t.Helper()
	late := time.NewTimer(3 * waitTimeout)
	defer late.Stop()
	every := time.NewTicker(tick / 10)
	defer every.Stop()
	for slices.ContainsFunc(s.patients, func(p *process) bool { return !so(p) }) {
		select {
		case <-every.C:
		case <-late.C:
			s.t.Fatal("waited in vain for " + what)
		}
	}
}

// waitRefused waits until n more requests of each process have failed because of the coordination.
func (s *scene) waitRefused(n int) {
	s.t.Helper()
	failure := func(l line) bool { return l.what == "failure" }
	before := map[int]int{}
	for _, p := range s.patients {
		before[p.id] = s.log.count(p.id, failure)
	}
	s.waitFor("requests to be refused", func(p *process) bool { return s.log.count(p.id, failure) >= before[p.id]+n })
}
