package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	attemptTimeout = 500 * time.Millisecond
	callTimeout    = 3 * time.Second
)

// member is a replica of the calling service. In production, it would be a separate process.
type member struct {
	fleet   *fleet
	cluster *gossip.Cluster
	groups  map[string]*failover.Group
	calls   map[string]func(context.Context) error
	idle    func()
	closers []func()

	stop     chan struct{} // closed to stop the calls
	driver   sync.WaitGroup
	inFlight sync.WaitGroup
	health   gossip.Health // at the previous check
}

// newMember joins the cluster, names the endpoints and wraps the transports.
func (f *fleet) newMember(ctx context.Context, bind, zone string) (_ *member, err error) {
	m := &member{fleet: f, groups: map[string]*failover.Group{}, calls: map[string]func(context.Context) error{}, stop: make(chan struct{})}
	for _, b := range f.audits {
		b.joins()
	}
	defer func() {
		if err != nil {
			m.end()
		}
	}()
	m.cluster, err = gossip.Join(network.With(ctx, f.network.Open), gossip.Config{
		Cluster: cluster, Bind: bind, Seeds: f.seeds(), Zone: zone, Keys: f.currentKeys(),
		Operators:      []ed25519.PublicKey{f.operator.Public().(ed25519.PublicKey)},
		RejoinInterval: rejoinEvery,
		Logger:         slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, fmt.Errorf("join at %s: %w", bind, err)
	}
	for _, service := range services {
		b := f.audits[service]
		c := failover.Config{
			Cluster: m.cluster,
			Retry: retry.Policy{AttemptTimeout: attemptTimeout, Hooks: retry.Hooks{
				Wait: func(ctx context.Context, _ retry.Attempt, _ error, _ time.Duration) { entryOf(ctx).wait() },
			}},
			Budget:    retry.BudgetConfig{MaxMembers: f.maxMembers()},
			Breaker:   breaker.Config{Hooks: breaker.Hooks{Refused: func(_ context.Context, e *breaker.OpenError) { f.refusal(e) }}},
			DrainOver: 2 * time.Second,
			Hooks: failover.Hooks{DivertedFor: func(ctx context.Context, why *failover.DivertedError) {
				f.diversion(why)
				entryOf(ctx).diverts()
			}},
		}
		for _, z := range f.zones {
			url := z.proxies[service].addr()
			if service == "web" {
				url = "http://" + url
			}
			c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: service + "-" + z.name, URL: url, Zone: z.name, Capacity: f.capacity(), Internal: true})
		}
		g, err := failover.New(service, c)
		if err != nil {
			return nil, err
		}
		m.closers = append(m.closers, func() { _ = g.Close() })
		m.groups[service] = g
		if service == "web" {
			m.overHTTP(g, b)
		} else if err := m.overGRPC(g, b); err != nil {
			return nil, err
		}
	}
	for service, call := range m.calls {
		m.driver.Go(func() { m.drive(service, call) })
	}
	return m, nil
}

// counting counts the requests that go out.
type counting struct{ base http.RoundTripper }

func (c counting) RoundTrip(r *http.Request) (*http.Response, error) {
	entryOf(r.Context()).attempt()
	return c.base.RoundTrip(r)
}

func (m *member) overHTTP(g *failover.Group, b *budgetAudit) {
	base := testbed.NewTransport(16)
	m.idle = base.CloseIdleConnections
	m.closers = append(m.closers, base.CloseIdleConnections)
	client := &http.Client{Transport: failoverhttp.NewTransport(g, counting{base})}
	m.calls["web"] = func(ctx context.Context) error {
		ctx, e := b.begin(ctx)
		defer e.end()
		return testbed.Get(ctx, client, "http://web/")
	}
}

func (m *member) overGRPC(g *failover.Group, b *budgetAudit) error {
	conn, err := testbed.Dial(g,
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			entryOf(ctx).attempt()
			return next(ctx, method, req, reply, cc, opts...)
		}))
	if err != nil {
		return err
	}
	m.closers = append(m.closers, func() { _ = conn.Close() })
	m.calls["rpc"] = func(ctx context.Context) error {
		ctx, e := b.begin(ctx)
		defer e.end()
		return testbed.Check(ctx, conn, "")
	}
	return nil
}

// drive makes calls as a Poisson process, whether or not earlier ones have ended.
func (m *member) drive(service string, call func(context.Context) error) {
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-m.stop:
			return
		}
		if m.fleet.gate.enter() {
			m.inFlight.Go(func() {
				defer m.fleet.gate.leave()
				m.makeCall(service, call)
			})
		}
		t.Reset(testbed.Gap(m.fleet.rate))
	}
}

// makeCall makes one call and records its outcome.
func (m *member) makeCall(service string, call func(context.Context) error) {
	defer func() {
		if p := recover(); p != nil {
			m.fleet.violate("panic in a call to %s: %v", service, p)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	began := time.Now()
	err := call(ctx)
	if took := time.Since(began); took > callTimeout+lateCall {
		m.fleet.violate("a call to %s ended after %v; its deadline was %v", service, took, callTimeout)
	}
	m.fleet.record(err)
}

const lateCall = 2 * time.Second // tolerance for a busy machine

// crash ends a member without Leave. It stops the gossip first, while calls are in flight.
func (m *member) crash() error {
	err := m.cluster.Close()
	m.end()
	return err
}

// leave shuts a member down gracefully.
func (m *member) leave() error {
	close(m.stop)
	m.driver.Wait()
	m.inFlight.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = m.cluster.Leave(ctx) // If the message is lost, the others see a crash.
	err := m.cluster.Close()
	m.end()
	return err
}

// end releases the member's remaining resources in reverse order.
func (m *member) end() {
	m.fleet.trackClosed(m.cluster)
	select {
	case <-m.stop:
	default:
		close(m.stop)
	}
	m.driver.Wait()
	m.inFlight.Wait()
	for i := len(m.closers) - 1; i >= 0; i-- {
		m.closers[i]()
	}
	for _, b := range m.fleet.audits {
		b.ends()
	}
}

// explained returns an error if the explanation of a decision is incomplete.
func explained(by breaker.Source, age time.Duration, e *breaker.Evidence, o *breaker.Override) error {
	switch {
	case age < 0:
		return fmt.Errorf("its age is %v", age)
	case by == breaker.SourceOperator && (o == nil || o.Author == "" || o.Reason == ""):
		return errors.New("no author and reason of an operator")
	case by == breaker.SourceOperator:
		return nil
	case e.Outcomes == 0 || e.Reporters == 0:
		return errors.New("no evidence")
	case by == breaker.SourceCluster && e.Steward == "":
		return errors.New("no aggregator")
	case by == breaker.SourceCluster && age > oldestAdvice:
		return fmt.Errorf("it rests on a verdict of %v ago; %v is the most", age, oldestAdvice)
	}
	return nil
}

// oldestAdvice is how long a verdict can stay in force without renewal. It is valid for 5 s, or
// 15 s if it was healthy, and is then held for 10 s. After that the admit ratio doubles each
// second, from at least 0.001 to 1.
const oldestAdvice = 35 * time.Second
