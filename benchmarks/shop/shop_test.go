package shop

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// When the fault begins and ends, and when the last call is made.
const faultFrom, faultTo, lasts = 15 * time.Second, 35 * time.Second, 85 * time.Second

const hop = 200 * time.Microsecond // latency between two pods

// fault is one failure scenario of the shop.
type fault struct {
	name          string
	query         time.Duration // duration of a payments query during the fault; 0 for no change
	callerTimeout time.Duration // of customers
	rate          float64       // their calls per second
}

var faults = []fault{
	{"slow", 1500 * time.Millisecond, 10 * time.Second, 30},
	{"merely slow", 250 * time.Millisecond, 10 * time.Second, 40},
	{"impatient", 1500 * time.Millisecond, 800 * time.Millisecond, 30},
	{"database", 0, 10 * time.Second, 30},
	{"bank", 0, 10 * time.Second, 30},
	{"hang", 0, 10 * time.Second, 30},
	{"route", 0, 10 * time.Second, 30},
}

// timeouts are the attempt timeouts of the gateway and of the downstream tiers; 0 means none.
type timeouts [2]time.Duration

var below = map[string][]string{"gateway": {"orders"}, "orders": {"payments", "inventory"}, "payments": {"bank"}}

// shop holds all pods of one run, and acts as their network.
type shop struct {
	fault
	timeouts
	client client

	size     map[string]int // pods by service
	pods     map[string]http.Handler
	members  []*gossip.Cluster
	database chan struct{} // its connections
	serving  sync.WaitGroup
	began    time.Time
}

// call is the outcome of one customer's call.
type call struct {
	at time.Duration
	ok bool
}

// run makes the calls of a seed, which do not depend on the client. It must be called in a synctest
// bubble.
func run(t *testing.T, f fault, limits timeouts, c client, seed uint64) []*call {
	s := &shop{
		fault: f, timeouts: limits, client: c, pods: map[string]http.Handler{}, database: make(chan struct{}, 12),
		size: map[string]int{"gateway": 1, "orders": 4, "payments": 3},
	}
	switch f.name {
	case "database":
		s.size["inventory"] = 2
	case "bank":
		s.size["bank"] = 2
	}
	s.start(t, seed)
	defer s.serving.Wait()
	var calls []*call
	var all sync.WaitGroup
	defer all.Wait()
	customer, r := &http.Client{Transport: s, Timeout: f.callerTimeout}, rand.New(rand.NewPCG(seed, 0))
	startCall := func(at time.Duration) {
		c, route := &call{at: at}, "invoice"
		if x := r.Float64(); x < .25 {
			route = "charge"
		} else if x < .35 {
			route = "stock"
		}
		calls = append(calls, c)
		all.Go(func() { c.ok = ask(t.Context(), customer, "gateway", route) == http.StatusOK })
	}
	s.began = time.Now()
	startCall(0)
	for at := range arrival.Poisson(t.Context(), r.ExpFloat64, f.rate, lasts) {
		startCall(at)
	}
	return calls
}

// ask returns the status of the response, or 0 if there is none.
func ask(ctx context.Context, c *http.Client, service, route string) int {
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

// start starts all pods, and waits until their cluster has formed, if they have one.
func (s *shop) start(t *testing.T, seed uint64) {
	join := joining(t, seed)
	for _, service := range []string{"gateway", "orders", "payments", "inventory", "bank"} {
		for i := range s.size[service] {
			p := &pod{shop: s, service: service, first: i == 0, clients: map[string]*http.Client{}, connections: make(chan struct{}, 4)}
			var member *gossip.Cluster
			var h http.Handler = p
			if s.client == handler || s.client == cluster {
				h = retryhttp.Handler(p)
			}
			if s.client == cluster {
				member = join()
				s.members = append(s.members, member)
			}
			timeout := s.timeouts[1]
			if service == "gateway" {
				timeout = s.timeouts[0]
			}
			for _, next := range below[service] {
				if s.size[next] > 0 {
					p.clients[next] = s.clientOf(t, next, timeout, member)
				}
			}
			s.pods[fmt.Sprint(service, i)] = h
		}
	}
	for _, m := range s.members {
		for m.Health().Members < len(s.members) {
			time.Sleep(time.Second)
		}
	}
}

// RoundTrip delivers a request to a pod, or to any pod of a service.
func (s *shop) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := req.Context().Err(); err != nil {
		return nil, err
	}
	to := req.URL.Host
	if n := s.size[to]; n > 0 {
		to = fmt.Sprint(to, rand.IntN(n))
	}
	ctx, hangUp := context.WithCancel(context.Background())
	defer hangUp()
	arrived, w, done := req.Clone(ctx), httptest.NewRecorder(), make(chan struct{})
	arrived.RemoteAddr, arrived.Body = "10.0.0.1:1", http.NoBody
	s.serving.Go(func() {
		defer close(done)
		time.Sleep(hop)
		s.pods[to].ServeHTTP(w, arrived)
		time.Sleep(hop)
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

// broken returns the name of the fault while it lasts.
func (s *shop) broken() string {
	if now := time.Since(s.began); faultFrom <= now && now < faultTo {
		return s.name
	}
	return ""
}

type pod struct {
	*shop
	service     string
	first       bool
	clients     map[string]*http.Client
	connections chan struct{} // to the database
}

func (p *pod) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route, broken, next := strings.TrimPrefix(r.URL.Path, "/"), p.broken(), ""
	switch ill := p.service == "payments" && p.first; {
	case broken == "hang" && ill, broken == "bank" && p.service == "bank":
		<-r.Context().Done()
		return
	case broken == "route" && ill && route == "charge":
		w.WriteHeader(http.StatusInternalServerError)
		return
	case p.service == "gateway":
		next = "orders"
	case p.service == "orders" && route == "stock":
		next = "inventory"
	case p.service == "orders":
		next = "payments"
	default:
		if p.lookUp(broken != ""); route == "charge" {
			next = "bank"
		}
	}
	if c := p.clients[next]; c != nil {
		switch status := ask(r.Context(), c, next, route); {
		case status == 0:
			w.WriteHeader(http.StatusServiceUnavailable)
		case status >= http.StatusInternalServerError:
			w.WriteHeader(http.StatusBadGateway)
		}
	}
}

// lookUp runs a query, even if the caller has given up. A query that arrived during the fault
// remains slow.
func (p *pod) lookUp(during bool) {
	p.connections <- struct{}{}
	defer func() { <-p.connections }()
	takes := time.Duration(8+rand.IntN(8)) * time.Millisecond
	switch {
	case p.name == "database":
		p.database <- struct{}{}
		defer func() { <-p.database }()
		if p.broken() != "" {
			takes += faultTo - time.Since(p.began)
		}
	case during && p.query > 0:
		takes = p.query
	}
	time.Sleep(takes)
}
