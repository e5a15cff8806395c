package otel_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// This file has an application in four tiers, which runs in virtual time: gateway calls orders, orders
// calls payments, and payments calls the API provider bank. The job batch also calls bank.

const (
	tierReplicas   = 3
	tierWarmUp     = 30 * time.Second // A process then knows its usual traffic.
	tierDeadline   = time.Second
	gatewayGap     = 100 * time.Millisecond // between the requests of one replica
	batchGap       = 250 * time.Millisecond
	floodGap       = 5 * time.Millisecond
	bankWork       = 10 * time.Millisecond // It works on one request at a time.
	networkLatency = time.Millisecond
)

// tierFault is what is wrong with the application after its warm-up.
type tierFault struct {
	bankStatus int    // the response of bank to all requests, if not 0
	hangs      string // the server that never responds
	cutOff     string // the process whose requests get lost
	flood      bool   // batch sends more than bank can serve
}

type tiers struct {
	tb        testing.TB
	fault     atomic.Pointer[tierFault]
	processes []*tierProcess
	servers   map[string]http.Handler // by host
	running   sync.WaitGroup
}

type tierProcess struct {
	*lab
	app        *tiers
	name       string
	member     *gossip.Cluster // nil without a cluster
	client     *http.Client
	dependency string
}

// startTiers starts the application and its traffic, which end with the test.
func startTiers(tb testing.TB, clustered bool) *tiers {
	tb.Helper()
	a := &tiers{tb: tb, servers: map[string]http.Handler{}}
	a.fault.Store(&tierFault{})
	a.servers["bank"] = a.bank()
	for _, tier := range [][2]string{{"payments", "bank"}, {"orders", "payments"}, {"gateway", "orders"}} {
		for i := range tierReplicas {
			a.add(fmt.Sprint(tier[0], "-", i), tier[1], clustered)
		}
	}
	a.add("batch-0", "bank", clustered)

	ctx, stop := context.WithCancel(context.Background())
	tb.Cleanup(func() {
		stop()
		a.running.Wait()
	})
	for _, p := range a.processes {
		if p.dependency == "orders" || p.name == "batch-0" {
			a.running.Go(func() { p.makeRequests(ctx) })
		}
	}
	return a
}

func (a *tiers) add(name, dependency string, clustered bool) {
	p := &tierProcess{lab: newLabWith(a.tb, otel.WithFewMetrics(), sdktrace.WithSampler(sdktrace.NeverSample())), app: a, name: name, dependency: dependency}
	config := failover.Config{Endpoints: []failover.Endpoint{{URL: "http://bank"}}}
	if dependency != "bank" {
		config.Endpoints = nil
		for i := range tierReplicas {
			config.Endpoints = append(config.Endpoints, failover.Endpoint{URL: fmt.Sprint("http://", dependency, "-", i), Internal: true})
		}
	}
	if clustered {
		program, _, _ := strings.Cut(name, "-")
		member := gossip.Config{Cluster: "shop", Program: program, Hooks: p.Gossip()}
		for _, other := range a.processes {
			member.Seeds = append(member.Seeds, other.member.Addr())
		}
		p.member = live.Join(a.tb, 1, member)[0]
		config.Cluster = p.member
	}
	p.Instrument(&config)
	g, err := failover.New(dependency, config)
	if err != nil {
		a.tb.Fatal(err)
	}
	a.tb.Cleanup(func() { _ = g.Close() })
	p.client = &http.Client{Transport: failoverhttp.NewTransport(g, p)}
	a.servers[name] = retryhttp.Internal(p)
	a.processes = append(a.processes, p)
}

func (a *tiers) process(name string) *tierProcess {
	return a.processes[slices.IndexFunc(a.processes, func(p *tierProcess) bool { return p.name == name })]
}

func (a *tiers) bank() http.HandlerFunc {
	worker := make(chan struct{}, 1)
	return func(w http.ResponseWriter, r *http.Request) {
		if status := a.fault.Load().bankStatus; status != 0 {
			w.WriteHeader(status)
			return
		}
		select {
		case worker <- struct{}{}:
			time.Sleep(bankWork)
			<-worker
		case <-r.Context().Done():
		}
	}
}

func (p *tierProcess) makeRequests(ctx context.Context) {
	for ctx.Err() == nil {
		p.app.running.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, tierDeadline)
			defer cancel()
			_ = p.call(ctx)
		})
		switch {
		case p.dependency == "orders":
			time.Sleep(gatewayGap)
		case p.app.fault.Load().flood:
			time.Sleep(floodGap)
		default:
			time.Sleep(batchGap)
		}
	}
}

func (p *tierProcess) call(ctx context.Context) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.dependency+"/", http.NoBody)
	if err != nil {
		return err
	}
	resp, err := p.client.Do(r)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

func (p *tierProcess) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.call(r.Context()) != nil {
		w.WriteHeader(http.StatusBadGateway)
	}
}

// RoundTrip is the network of the process. It hands a request to its server.
func (p *tierProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(networkLatency)
	if f := p.app.fault.Load(); f.cutOff == p.name || f.hangs == r.URL.Host {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	ctx, cancel := context.WithCancel(context.Background()) // The values of the client's context stay there.
	defer cancel()
	received := r.Clone(ctx)
	response := make(chan *httptest.ResponseRecorder, 1)
	p.app.running.Go(func() {
		w := httptest.NewRecorder()
		p.app.servers[received.URL.Host].ServeHTTP(w, received)
		response <- w
	})
	select {
	case w := <-response:
		return w.Result(), nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}
