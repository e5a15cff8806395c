package failoverhttp

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
	"github.com/murmuration-go/murmuration/internal/quota/httpquota"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

const (
	defaultMaxHosts    = 1000
	defaultIdleTimeout = 5 * time.Minute

	// hostEndpoint is the name of the only endpoint of a host. It has no URL, so requests keep
	// their own.
	hostEndpoint = "origin"
)

// PerHostConfig configures a PerHost. The zero value is valid.
type PerHostConfig struct {
	// Base sends the attempts. Nil means the http.DefaultTransport of that moment.
	Base http.RoundTripper

	// Default has the settings of every host that is in neither Hosts nor Groups. Its Cluster,
	// Retry, Hooks and so on apply to each of them separately. It cannot have Endpoints, Discover,
	// ActivePassive, a HealthCheck or a Retry.Budget.
	Default failover.Config

	// Hosts has the settings of single hosts, which replace Default apart from its Cluster. A key
	// is a host name, which matches every port, or a name with a port. With Endpoints, the requests
	// for that host go to these and fail over between them.
	Hosts map[string]failover.Config

	// Groups is like Hosts, for groups that you have made and will close yourself.
	Groups map[string]*failover.Group

	// Configure sets the fields of the Transport of each host before its first request, such as
	// RetryStatus. It must be safe for concurrent use.
	Configure func(host string, t *Transport)

	// MaxHosts is how many hosts with the Default settings are remembered. Beyond that, one that
	// has not been called recently is evicted, and starts afresh with its next request. Zero means
	// 1000.
	MaxHosts int

	// IdleTimeout is the minimum time without a request after which such a host is evicted. Zero
	// means 5 min.
	IdleTimeout time.Duration
}

// PerHost is an http.RoundTripper for requests to any host. Each request keeps its URL, and each
// host has a circuit breaker, a concurrency limit, a wait queue and a retry budget of its own. The
// package documentation says which requests are retried. A PerHost is safe for concurrent use.
//
// # Cluster, metrics and logs
//
// A host gets its own service name if it is in Hosts, is one of the first 8 that are called, or is
// one of the first 24 others that reach 100 requests. Only these hosts share their state with the
// Cluster, appear in the log, and have their own metric labels. All other hosts are protected by
// this process alone, and metrics count them together as the service "other_hosts". A host that
// gets its name at its 100th request starts with a new breaker, budget and wait queue.
type PerHost struct {
	link  // lets other transports find the base
	base  http.RoundTripper
	fixed map[origin]*Transport // of Hosts and Groups
	owned []*failover.Group     // of Hosts
	cache *hostCache            // the hosts with the Default settings

	hasQuotas  bool // Default has quotas
	configured bool // there is a Configure
}

// StandardClient returns a client with a PerHost that has the default settings.
func StandardClient() *http.Client {
	p, _ := NewPerHost(PerHostConfig{}) // the zero configuration is valid
	return &http.Client{Transport: p}
}

// NewPerHost returns a transport for any host. If the configuration is invalid, the error lists
// every fault.
func NewPerHost(c PerHostConfig) (*PerHost, error) {
	c.Base = withSelector(httpstack.OrDefault(c.Base))
	p := &PerHost{link: httpstack.LinkTo(c.Base), base: c.Base, fixed: map[origin]*Transport{}}
	p.hasQuotas = len(c.Default.Quotas) > 0 || c.Default.QuotasOf != nil
	p.configured = c.Configure != nil
	faults := []error{c.check()}
	for host, settings := range c.Hosts {
		faults = append(faults, p.add(&c, "Hosts", host, func(o origin) (*failover.Group, error) {
			if !upstream.Present(settings.Cluster) && upstream.Present(c.Default.Cluster) {
				settings.Cluster = c.Default.Cluster
			}
			g, err := failover.New(serviceName(o, settings.Routes), withHostEndpoint(settings))
			if err == nil {
				p.owned = append(p.owned, g)
			}
			return g, err
		}))
	}
	for host, g := range c.Groups {
		faults = append(faults, p.add(&c, "Groups", host, func(origin) (*failover.Group, error) {
			if g == nil {
				return nil, errors.New("the group is nil")
			}
			return g, nil
		}))
	}
	p.cache = newHostCache(cmp.Or(c.MaxHosts, defaultMaxHosts), cmp.Or(c.IdleTimeout, defaultIdleTimeout), c.transportFor)
	if err := errors.Join(faults...); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

func (c *PerHostConfig) check() error {
	switch d := &c.Default; {
	case len(d.Endpoints) > 0 || d.Discover != nil || d.ActivePassive != nil:
		return errors.New("failoverhttp: Default has Endpoints, Discover or ActivePassive, which would send the requests for all hosts to one service; set them in Hosts")
	case d.HealthCheck.Check != nil:
		return errors.New("failoverhttp: Default has a HealthCheck, which would poll every host that is ever called; set it in Hosts")
	case d.Retry.Budget != nil:
		return errors.New("failoverhttp: Default.Retry.Budget is set, so one dead host could use up the retries of all; set Default.Budget, which applies to each host")
	case c.MaxHosts < 0:
		return fmt.Errorf("failoverhttp: MaxHosts is %d; it cannot be negative", c.MaxHosts)
	case c.IdleTimeout != 0 && c.IdleTimeout < time.Second:
		return fmt.Errorf("failoverhttp: IdleTimeout is %v; it must be 0 for the default, or at least 1s", c.IdleTimeout)
	}
	if err := withHostEndpoint(c.Default).Validate(); err != nil {
		return fmt.Errorf("failoverhttp: Default: %w", err)
	}
	return nil
}

// add creates the Transport for a host that is listed in the named field.
func (p *PerHost) add(c *PerHostConfig, field, host string, group func(origin) (*failover.Group, error)) error {
	o, err := parseHostPattern(host)
	if err != nil {
		return fmt.Errorf("failoverhttp: %s: %w", field, err)
	}
	if p.fixed[o] != nil {
		return fmt.Errorf("failoverhttp: %s: the host %q is configured twice", field, host)
	}
	g, err := group(o)
	if err == nil {
		p.fixed[o] = c.newTransport(o, g, false)
		err = p.fixed[o].Validate()
	}
	if err != nil {
		return fmt.Errorf("failoverhttp: %s[%q]: %w", field, host, err)
	}
	return nil
}

// hostEndpoints is shared by all hosts, since a group does not change its list.
var hostEndpoints = []failover.Endpoint{{Name: hostEndpoint}}

func withHostEndpoint(c failover.Config) failover.Config {
	if len(c.Endpoints) == 0 && c.Discover == nil {
		c.Endpoints = hostEndpoints
	}
	return c
}

// transportFor returns a Transport with the Default settings. Unless named is set, the host does
// not appear in the cluster, the log or the labels of metrics.
func (c *PerHostConfig) transportFor(o origin, named bool) (*Transport, error) {
	settings, service := withHostEndpoint(c.Default), otherHosts
	if named {
		service = serviceName(o, c.Default.Routes)
	} else {
		// Shadow without a Cluster means watch-only, so removing the Cluster alone would end all protection.
		settings.Shadow = settings.Shadow && settings.Cluster == nil
		settings.Cluster, settings.Logger = nil, nil
		settings.Hooks.Made = nil
		settings.Hooks.Incident = nil
		settings.Budget.Hooks.Made = nil
	}
	g, err := failover.New(service, settings)
	if err != nil {
		return nil, err
	}
	return c.newTransport(o, g, true), nil
}

// newTransport returns the Transport for the host o. anyHost says that it has the Default settings,
// and so yields to a stacked transport that was set up for that host.
func (c *PerHostConfig) newTransport(o origin, g *failover.Group, anyHost bool) *Transport {
	t := newTransport(g, c.Base, true)
	t.anyHost = anyHost
	if !anyHost {
		t.only = map[origin]bool{o: true}
	}
	if c.Configure != nil {
		c.Configure(o.String(), t)
	}
	return t
}

// RoundTrip implements http.RoundTripper.
func (p *PerHost) RoundTrip(req *http.Request) (*http.Response, error) {
	o, ok := originOf(req.URL)
	if !ok { // the base rejects the URL, or supports its scheme
		return p.base.RoundTrip(req)
	}
	if t, ok := lookUp(p.fixed, o); ok {
		return p.sendBy(t, req)
	}
	// Transports can be stacked. One above this PerHost, or one in its base, may already guard the
	// request, which means that it provides the retries and the breaker.
	outer, guarded := handoffOf(req)
	var inner *Transport
	if !guarded {
		inner = transportBelow(p.base, req, o)
	}
	// A host gets no state here if another transport guards it, and Default has nothing to add.
	if guarded && !p.addsTo(outer) {
		return p.base.RoundTrip(req)
	}
	if inner != nil && !p.hasQuotas {
		return p.base.RoundTrip(req)
	}
	h, err := p.cache.acquire(o)
	if err != nil {
		closeBody(req)
		return nil, err
	}
	defer p.cache.release(h)
	if inner != nil {
		return httpquota.Send(p.base, req, h.transport.quotasBeyond(inner, req))
	}
	return p.sendBy(h.transport, req)
}

// sendBy sends a request with the Transport of its host.
func (p *PerHost) sendBy(t *Transport, req *http.Request) (*http.Response, error) {
	resp, err := t.RoundTrip(req)
	if t.Resume && err == nil {
		resumeVia(p, t, resp) // A continuation may need another host, or this one may have been evicted.
	}
	return resp, err
}

// addsTo reports whether the Default settings may affect the attempt of an outer transport.
func (p *PerHost) addsTo(outer *handoff) bool {
	return p.hasQuotas || p.configured || outer.isOnlyAttempt()
}

// Group returns the group that serves the requests for the host of req at present, for example to
// call its method Explain. It returns nil if the host has not been called, or has been evicted.
func (p *PerHost) Group(req *http.Request) *failover.Group {
	o, _ := originOf(req.URL)
	if t, ok := lookUp(p.fixed, o); ok {
		return t.group
	}
	if h := p.cache.find(o); h != nil {
		return h.transport.group
	}
	return nil
}

// CloseIdleConnections closes the idle connections of the base and of its copies.
func (p *PerHost) CloseIdleConnections() {
	httpstack.CloseIdle(p.base)
	for _, t := range p.fixed {
		t.closeCopies()
	}
	for _, h := range p.cache.all() {
		h.transport.closeCopies()
	}
}

// Close closes the groups that the PerHost has made. Requests for their hosts stop waiting, and
// later ones fail with failover.ErrClosed; attempts in flight finish. Only a PerHost with a Cluster
// or with Hosts has to be closed. Close always returns nil.
func (p *PerHost) Close() error {
	for _, g := range p.owned {
		_ = g.Close()
	}
	p.cache.close()
	return nil
}
