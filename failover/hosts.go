package failover

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/address"
)

// This file records the hosts and URLs by which a request can name a group.

// knownHost is a result of splitHost.
type knownHost struct{ name, port string }

// splitHost returns the name in a host without a trailing dot, and its port unless that is 80 or 443.
func splitHost(host string) (name, port string) {
	u := url.URL{Host: host}
	name, port = strings.TrimSuffix(u.Hostname(), "."), u.Port()
	if port == "80" || port == "443" {
		return name, ""
	}
	return name, port
}

// hosts returns the host in the endpoint's URL, and its Host with the same port by default. The name
// is empty if the endpoint has no URL.
func (e *Endpoint) hosts() []knownHost {
	name, port := splitHost(address.Parse(e.URL).Host)
	if e.Host == "" {
		return []knownHost{{name, port}}
	}
	ownName, ownPort := splitHost(e.Host)
	return []knownHost{{name, port}, {ownName, cmp.Or(ownPort, port)}}
}

// knownHosts are the hosts of a group's current and former endpoints. It is immutable.
type knownHosts struct {
	list []knownHost
	all  bool // no endpoint has a URL, so each request goes to its own host

	forTransport access.Hosts // the names in list
}

func (k *knownHosts) add(h knownHost) {
	if len(k.list) < maxKnownURLs && !slices.Contains(k.list, h) {
		k.list = append(k.list, h)
		k.forTransport.Names = append(k.forTransport.Names, h.name)
	}
}

// rememberHosts adds the hosts of the entries and of the given endpoints to d.knownHosts. Removed ones
// stay, because a client may go on using the URL that it was created with. The addresses of pods are
// left out, because they pass to other services. The caller holds d.mu.
func (d *directory) rememberHosts(inUse []*endpointInUse) {
	known := &knownHosts{all: !slices.ContainsFunc(d.entries, entry.hasAddress)}
	for _, e := range d.configuredEndpoints() {
		for _, h := range e.hosts() {
			known.add(h)
		}
	}
	for _, u := range inUse {
		if u.pod == nil {
			continue // It is one of the entries.
		}
		for _, h := range u.hosts() {
			if _, err := netip.ParseAddr(h.name); err != nil {
				known.add(h)
			}
		}
	}
	known.forTransport.Current = len(known.list)
	if former := d.knownHosts.Load(); former != nil {
		for _, h := range former.list {
			known.add(h)
		}
	}
	d.knownHosts.Store(known)
}

// hasAddress reports whether the entry decides where its requests go.
func (e entry) hasAddress() bool { return e.source != nil || e.URL != "" }

// isNamedBy reports whether a request for a host is meant for the group: the host is the name of the
// service, or that of a current or former endpoint.
func (d *directory) isNamedBy(host string) bool {
	known := d.knownHosts.Load()
	if known.all || host == d.service {
		return true
	}
	name, port := splitHost(host)
	if strings.EqualFold(name, d.service) {
		return true
	}
	anyPort := (&url.URL{Host: host}).Port() == "" // A request may leave out the port, but another one is another server.
	matches := func(h knownHost) bool { return (anyPort || port == h.port) && strings.EqualFold(name, h.name) }
	if slices.ContainsFunc(known.list, matches) {
		return true
	}
	return slices.ContainsFunc(d.table().targets, func(t *target) bool { return slices.ContainsFunc(t.hosts(), matches) })
}

// maxKnownURLs limits directory.knownURLs and directory.knownHosts.
const maxKnownURLs = 8 * MaxEndpoints

// rememberURLs adds the URLs of the entries and of the given endpoints to d.knownURLs, if they have
// more than a host. Removed ones stay, because a client may go on using the URL that it was created
// with. The caller holds d.mu.
func (d *directory) rememberURLs(inUse []*endpointInUse) {
	var known []startup.Endpoint
	if list := d.knownURLs.Load(); list != nil {
		known = *list
	}
	var current []startup.Endpoint
	changed := false
	add := func(e *Endpoint) {
		a := address.Parse(e.URL)
		if a.Login == "" && len(a.Path) <= len("/") && a.Options == "" {
			return
		}
		u := startup.Endpoint{URL: e.URL, Host: e.Host}
		current = append(current, u)
		changed = changed || !slices.Contains(known, u)
	}
	for _, e := range d.configuredEndpoints() {
		add(e)
	}
	for _, u := range inUse {
		if u.pod != nil {
			add(&u.Endpoint)
		}
	}
	if !changed {
		return
	}
	for _, u := range known {
		if len(current) < maxKnownURLs && !slices.Contains(current, u) {
			current = append(current, u)
		}
	}
	d.knownURLs.Store(new(current))
}

// configuredEndpoints returns the entries of Config.Endpoints, with each DNS name unresolved. The caller
// holds d.mu.
func (d *directory) configuredEndpoints() []*Endpoint {
	var list []*Endpoint
	for _, e := range d.entries {
		if e.endpointInUse != nil {
			list = append(list, &e.Endpoint)
			continue
		}
		for _, p := range e.source.placeholders {
			list = append(list, &p.Endpoint)
		}
	}
	return list
}
