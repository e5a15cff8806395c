package tiers

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

const (
	faultStart = 15 * time.Second
	faultEnd   = 35 * time.Second
	trafficEnd = 85 * time.Second // when the last call is made

	customerTimeout = 10 * time.Second
	networkLatency  = 200 * time.Microsecond // one way, between two pods

	podConnections      = 4  // of each pod to its database
	databaseConnections = 12 // of the database that payments and inventory share
)

// A scenario is the traffic, the fault and the configuration of a shop.
type scenario struct {
	rate           float64       // the customers' calls a second
	attemptTimeout time.Duration // in all tiers; 0 for none
	deadline       time.Duration // of each call in all tiers; 0 for none

	// One of these faults is set.
	slowQuery time.Duration // the duration of a payment's query that arrives during the fault
	down      bool          // payments returns 503
	stall     bool          // the shop also has an inventory, and the database that it shares stalls
}

// A client is the way in which the pods call the next tier.
type client string

const (
	plain      client = "plain calls"       // net/http with a timeout
	standalone client = "separate replicas" // a failover.Group, and retryhttp.Handler at the servers
	clustered  client = "cluster"           // the same, with gossip
)

// A shop is a gateway that calls four pods of the service orders, which call payments or inventory.
// It also acts as the network between them.
type shop struct {
	scenario
	client client

	size     map[string]int          // the number of pods, by service
	pods     map[string]http.Handler // by host name
	database chan struct{}           // holds a value for each connection in use
	serving  sync.WaitGroup
	began    time.Time
}

var (
	services     = []string{"gateway", "orders", "payments", "inventory"}
	dependencies = map[string][]string{"gateway": {"orders"}, "orders": {"payments", "inventory"}}
)

// newShop starts all pods, and waits until their cluster has formed, if they have one.
func newShop(t testing.TB, sc scenario, c client) *shop {
	t.Helper()
	s := &shop{
		scenario: sc, client: c, pods: map[string]http.Handler{}, database: make(chan struct{}, databaseConnections),
		size: map[string]int{"gateway": 1, "orders": 4, "payments": 3},
	}
	if sc.stall {
		s.size["inventory"] = 2
	}
	total := 0
	for _, n := range s.size {
		total += n
	}
	members := make([]*gossip.Cluster, total)
	if c == clustered {
		members = live.Form(t, total, gossip.Config{Cluster: "shop", AllowPlaintext: true})
	}
	for _, service := range services {
		for i := range s.size[service] {
			member := members[len(s.pods)]
			s.pods[fmt.Sprint(service, i)] = s.newPod(t, service, member)
		}
	}
	return s
}

// newPod returns the handler of a pod. member may be nil.
func (s *shop) newPod(t testing.TB, service string, member *gossip.Cluster) http.Handler {
	t.Helper()
	p := &pod{shop: s, service: service, clients: map[string]*http.Client{}, connections: make(chan struct{}, podConnections)}
	for _, next := range dependencies[service] {
		if s.size[next] > 0 {
			p.clients[next] = s.newClient(t, next, member)
		}
	}
	if s.client == plain {
		return p
	}
	return retryhttp.Handler(p)
}

// newClient returns a pod's client of a service. member may be nil.
func (s *shop) newClient(t testing.TB, service string, member *gossip.Cluster) *http.Client {
	t.Helper()
	if s.client == plain {
		return &http.Client{Transport: s, Timeout: s.attemptTimeout}
	}
	config := failover.Config{Cluster: member, Retry: retry.Policy{AttemptTimeout: s.attemptTimeout}, Logger: slog.New(slog.DiscardHandler)}
	for i := range s.size[service] {
		config.Endpoints = append(config.Endpoints, failover.Endpoint{URL: fmt.Sprint("http://", service, i), Internal: true})
	}
	g, err := failover.New(service, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return &http.Client{Transport: failoverhttp.NewTransport(g, s)}
}

// A call is the outcome of one customer's call.
type call struct {
	at time.Duration
	ok bool
}

// run makes the customers' calls, which depend only on the seed. A tenth of them ask for the stock,
// and do not need the service payments.
func (s *shop) run(ctx context.Context, seed uint64) []*call {
	customer := &http.Client{Transport: s, Timeout: customerTimeout}
	r := rand.New(rand.NewPCG(seed, 0))
	var calls []*call
	var customers sync.WaitGroup
	s.began = time.Now()
	for at := range arrival.Poisson(ctx, r.ExpFloat64, s.rate, trafficEnd) {
		route := "invoice"
		if r.Float64() < 0.1 {
			route = "stock"
		}
		c := &call{at: at}
		calls = append(calls, c)
		customers.Go(func() { c.ok = get(ctx, customer, "gateway", route) == http.StatusOK })
	}
	customers.Wait()
	s.serving.Wait()
	return calls
}

// get returns the status of the response, or 0 if there is none.
func get(ctx context.Context, c *http.Client, service, route string) int {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+service+"/"+route, nil)
	if err != nil {
		panic(err)
	}
	resp, err := c.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

// RoundTrip delivers a request to a pod, or to any pod of a service.
func (s *shop) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := req.Context().Err(); err != nil {
		return nil, err
	}
	to := req.URL.Host
	if n := s.size[to]; n > 0 {
		to = fmt.Sprint(to, random.N(n))
	}
	ctx, hangUp := context.WithCancel(context.Background())
	defer hangUp()
	arrived, w, done := req.Clone(ctx), httptest.NewRecorder(), make(chan struct{})
	arrived.RemoteAddr, arrived.Body = "10.0.0.1:1", http.NoBody
	s.serving.Go(func() {
		defer close(done)
		time.Sleep(networkLatency)
		s.pods[to].ServeHTTP(w, arrived)
		time.Sleep(networkLatency)
	})
	select {
	case <-req.Context().Done():
		return nil, req.Context().Err()
	case <-done:
		resp := w.Result()
		resp.Request = req
		return resp, nil
	}
}

func (s *shop) inFault() bool {
	now := time.Since(s.began)
	return faultStart <= now && now < faultEnd
}

// A pod is one replica of a service.
type pod struct {
	*shop
	service     string
	clients     map[string]*http.Client // by service
	connections chan struct{}           // holds a value for each database connection in use
}

func (p *pod) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route := strings.TrimPrefix(r.URL.Path, "/")
	var next string
	switch {
	case p.service == "gateway":
		next = "orders"
	case p.service == "orders" && route == "stock":
		next = "inventory"
	case p.service == "orders":
		next = "payments"
	case p.service == "payments" && p.down && p.inFault():
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	default:
		p.query()
		return
	}
	if p.clients[next] == nil {
		return // In a shop without an inventory, the service orders knows the stock.
	}
	ctx := r.Context()
	if p.deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.deadline)
		defer cancel()
	}
	switch status := get(ctx, p.clients[next], next, route); {
	case status == 0:
		w.WriteHeader(http.StatusServiceUnavailable)
	case status >= http.StatusInternalServerError:
		w.WriteHeader(http.StatusBadGateway)
	}
}

// query runs a query, even if the caller has given up. A query that has arrived during the fault
// remains slow.
func (p *pod) query() {
	duration := time.Duration(8+random.N(8)) * time.Millisecond
	if p.slowQuery > 0 && p.inFault() {
		duration = p.slowQuery
	}
	p.connections <- struct{}{}
	defer func() { <-p.connections }()
	if p.stall {
		p.database <- struct{}{}
		defer func() { <-p.database }()
		if p.inFault() {
			duration += faultEnd - time.Since(p.began)
		}
	}
	time.Sleep(duration)
}
