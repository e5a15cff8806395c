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
	clients map[string]*testbed.Client // by service

	stop    context.CancelFunc // stops new calls
	drivers sync.WaitGroup
	health  gossip.Health // at the previous check
}

// newMember joins the cluster, names the endpoints and wraps the transports.
func (f *fleet) newMember(ctx context.Context, bind, zone string) (_ *member, err error) {
	m := &member{fleet: f, clients: map[string]*testbed.Client{}}
	calling, stop := context.WithCancel(ctx)
	m.stop = stop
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
		c := failover.Config{
			Cluster: m.cluster,
			Retry: retry.Policy{AttemptTimeout: attemptTimeout, Hooks: retry.Hooks{
				Wait: func(ctx context.Context, _ retry.Attempt, _ error, _ time.Duration) { entryOf(ctx).wait() },
			}},
			Budget:    retry.BudgetConfig{Ratio: ratio, MaxMembers: f.maxMembers()},
			Breaker:   breaker.Config{Hooks: breaker.Hooks{Refused: func(_ context.Context, e *breaker.OpenError) { f.refusal(e) }}},
			DrainOver: 2 * time.Second,
			Hooks: failover.Hooks{DivertedFor: func(ctx context.Context, why *failover.DivertedError) {
				f.diversion(why)
				entryOf(ctx).diverts()
			}},
		}
		for _, z := range f.zones {
			url := z.proxies[service].Addr
			if service == "web" {
				url = "http://" + url
			}
			c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: service + "-" + z.name, URL: url, Zone: z.name, Capacity: f.capacity(), Internal: true})
		}
		client, err := testbed.NewClient(testbed.ClientConfig{
			Service: service, Group: &c, GRPC: service == "rpc",
			Middleware:  func(base http.RoundTripper) http.RoundTripper { return counting{base} },
			GRPCOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(countRPC)},
		})
		if err != nil {
			return nil, err
		}
		m.clients[service] = client
	}
	for _, service := range services {
		m.drivers.Go(func() { testbed.DriveAtRate(calling, f.rate, func() { m.makeCall(service) }) })
	}
	return m, nil
}

// counting counts the requests that go out.
type counting struct{ base http.RoundTripper }

func (c counting) RoundTrip(r *http.Request) (*http.Response, error) {
	entryOf(r.Context()).attempt()
	return c.base.RoundTrip(r)
}

// countRPC is the gRPC counterpart of counting.
func countRPC(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	entryOf(ctx).attempt()
	return next(ctx, method, req, reply, cc, opts...)
}

// makeCall makes one call and records its outcome, unless calls are suspended.
func (m *member) makeCall(service string) {
	if !m.fleet.gate.enter() {
		return
	}
	defer m.fleet.gate.leave()
	defer func() {
		if p := recover(); p != nil {
			m.fleet.violate("panic in a call to %s: %v", service, p)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	ctx, entry := m.fleet.audits[service].begin(ctx)
	defer entry.end()
	began := time.Now()
	err := m.clients[service].Call(ctx, "")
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
	m.stop()
	m.drivers.Wait()
	err := testbed.Leave(m.cluster)
	m.end()
	return err
}

// end releases the member's remaining resources.
func (m *member) end() {
	m.fleet.trackClosed(m.cluster)
	m.stop()
	m.drivers.Wait()
	for _, c := range m.clients {
		c.Close()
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
