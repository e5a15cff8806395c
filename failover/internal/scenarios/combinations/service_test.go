package combinations

import (
	"cmp"
	"fmt"
	"net/url"
	"time"

	"github.com/murmuration-go/murmuration/failover"
)

// entry is the way in which a program calls a service.
type entry string

const (
	groupDo     entry = "Group.Do"
	retryDo     entry = "retry.Do"
	http1       entry = "HTTP/1"
	http2       entry = "HTTP/2"
	perHost     entry = "PerHost"
	grpcConn    entry = "gRPC"
	grpcOptions entry = "gRPC with DialOptions"
)

// layout says how the endpoints of a service rank.
type layout string

const (
	equalPods layout = "pods"
	standbys  layout = "standbys"
	twoZones  layout = "zones"
)

// source says how a group chooses the endpoints that it may use.
type source string

const (
	listed     source = "listed"
	discovered source = "discovered"
	oneWay     source = "one-way" // active/passive
	twoWay     source = "two-way" // active/passive
)

// middleware says what the library adds to a server.
type middleware string

const (
	noMiddleware       middleware = ""
	publicMiddleware   middleware = "public"
	internalMiddleware middleware = "internal"
)

// features are the choices for a service that hold in all replicas, from start to end.
type features struct {
	entry  entry
	pods   int
	layout layout
	source source
	names  int // the number of values of Endpoint.Host; without any, each address is a server name

	// The servers.
	internal   bool
	middleware middleware
	proxied    bool // an HTTP proxy is in front of each gRPC server
	maxStreams int
	latency    time.Duration
	silent     bool // a handler whose context has ended returns without an error
	secretURLs bool // the endpoints have no Name, and a secret in their URL

	// The calls.
	deadline                     time.Duration
	routes, priorities, affinity bool
	large                        bool // some bodies are large

	// The clients.
	hedge, checks, lastGood, shadow, hooks bool
	hedgeDelay                             time.Duration
	quota                                  quotaKind
	tuned                                  float64 // the probability of each setting that drawSettings draws

	// The HTTP transports.
	base             baseKind
	maxConns         int
	resume, peeks    bool // peeks means that RetryResponse reads from error pages
	sdkRetries       bool // an SDK above the transport repeats keyed writes
	stall, drainTime time.Duration
	drainBytes       int64
}

type service struct {
	features
	w       *world
	name    string
	servers []*server
	next    *service // the service that the servers call, if any
}

func drawFeatures(d dice) features {
	f := features{
		entry:  pick(d, groupDo, groupDo, retryDo, http1, http1, http2, http2, perHost, grpcConn, grpcConn, grpcOptions),
		pods:   pick(d, 1, 1, 2, 2, 3, 5),
		layout: pick(d, equalPods, equalPods, standbys, twoZones),
		source: pick(d, listed, listed, listed, listed, listed, listed, discovered, discovered, discovered, discovered, oneWay, twoWay),
		names:  pick(d, 0, 0, 1, 2),

		internal:   d.chance(.6),
		middleware: pick(d, noMiddleware, publicMiddleware, internalMiddleware, internalMiddleware),
		proxied:    d.chance(.3),
		maxStreams: pick(d, 100, 100, 100, 3),
		latency:    pick(d, 0, 10*ms, 10*ms, 40*ms),

		deadline:   pick(d, 300*ms, time.Second, 2*time.Second, 2*time.Second, 10*time.Second),
		routes:     d.chance(.3),
		priorities: d.chance(.5),
		affinity:   d.chance(.3),
		large:      d.chance(.15),

		hedge:      d.chance(.4),
		checks:     d.chance(.25),
		lastGood:   d.chance(.2),
		shadow:     d.chance(.1),
		hooks:      d.chance(.5),
		hedgeDelay: pick(d, 0, 10*ms, 20*ms, 50*ms),
		quota:      maybe(d, .35, rateQuota, concurrencyQuota, concurrencyQuota, learnedQuota, endpointRates, primarySlots),
		tuned:      pick(d, 0, 0, .1, .3),

		base:       maybe(d, .6, wrappedBase, signingBase, opaqueBase, tracedBase, stackedBase, followingBase),
		maxConns:   maybe(d, .1, 2, 8),
		resume:     d.chance(.5),
		peeks:      d.chance(.3),
		stall:      maybe(d, .3, 300*ms, time.Second),
		drainTime:  maybe(d, .2, -1, 20*ms),
		drainBytes: maybe(d, .2, int64(-1), 100, 1<<20),
	}
	switch f.entry {
	case retryDo, grpcOptions:
		f.pods = 1
		f.source = listed
		f.checks = false
	case perHost:
		f.source = listed
		f.checks = false
	}
	if f.source == oneWay {
		f.checks = true // New rejects a one-way group without a check.
	}
	return f
}

// drawService draws the service at a position in the chain, with its servers and their faults.
func (w *world) drawService(position int) *service {
	d := w.dice
	s := &service{features: drawFeatures(d), w: w, name: fmt.Sprint("service", position)}
	switch w.load {
	case busy:
		s.entry = groupDo // Many calls are cheap only without connections.
		s.latency = pick(d, 10*ms, 40*ms)
		s.deadline = pick(d, time.Second, 2*time.Second)
		s.quota = noQuota
	case quiet:
		s.deadline = 10 * time.Second
	}
	s.drawHabits(newDice(w.seed+5, uint64(position)))

	common := maybe(d, .5, s.drawPhases(d))
	for i := range s.pods {
		addr := fmt.Sprintf("127.1.%d.%d:80", position, i+1)
		srv := &server{service: s, index: i, addr: addr, host: newHost(addr), phases: common}
		if common == nil {
			srv.phases = maybe(d, .7, s.drawPhases(d))
		}
		s.servers = append(s.servers, srv)
		w.servers[addr] = srv
	}
	return s
}

// drawHabits draws the features that depend on the entry point and the middleware.
func (s *service) drawHabits(d dice) {
	if s.middleware != noMiddleware { // Without it, gRPC's own deadline races with the client's.
		s.silent = d.chance(.6)
	}
	if s.usesHTTP() {
		s.sdkRetries = d.chance(.6)
	}
	if !s.usesGRPC() { // A gRPC target has no place for a secret.
		s.secretURLs = d.chance(.4)
	}
}

// drawEndpoints returns each endpoint with the probability p, and at least one.
func (s *service) drawEndpoints(d dice, p float64) []failover.Endpoint {
	var list []failover.Endpoint
	certain := d.IntN(len(s.servers))
	for i, srv := range s.servers {
		if i == certain || d.chance(p) {
			list = append(list, srv.endpoint())
		}
	}
	return list
}

func (s *server) endpoint() failover.Endpoint {
	e := failover.Endpoint{URL: s.url(), Internal: s.internal}
	if !s.secretURLs {
		e.Name = s.addr
	}
	if s.names > 0 {
		e.Host = fmt.Sprintf("%s.provider%d.test", s.name, s.index%s.names)
	}
	switch s.layout {
	case standbys:
		e.Priority = s.index
	case twoZones:
		e.Zone = zoneOf(s.index)
		e.Capacity = 40
		e.Weight = float64(1 + s.index)
	}
	return e
}

func (s *server) url() string {
	if s.usesGRPC() {
		return "passthrough:///" + s.addr
	}
	if s.secretURLs {
		return "http://" + s.addr + "/v3/" + secret
	}
	return "http://" + s.addr
}

// endpointName returns the name by which the program knows the server.
func (s *server) endpointName() string { return cmp.Or(s.endpoint().Name, s.url()) }

func (w *world) serverOf(e failover.Endpoint) *server { return w.servers[must(url.Parse(e.URL)).Host] }

func zoneOf(index int) string { return fmt.Sprint("z", index%2) }

func (s *service) usesGRPC() bool { return s.entry == grpcConn || s.entry == grpcOptions }

func (s *service) usesHTTP() bool { return s.entry == http1 || s.entry == http2 || s.entry == perHost }
