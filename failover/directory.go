package failover

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/dnslookup"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// This file turns the configured entries and the results of their lookups into the endpoints in
// use.

// directory keeps the endpoints of a group: the configured entries, their lookups and health checks,
// and the choice of those in use. A group and its routes share one, and each of them builds its own
// endpointTable from it.
type directory struct {
	service  string
	log      Logger    // Config.Logger; may be nil
	root     *Group    // the group that New has returned
	switcher *switcher // nil unless active/passive
	routes   routeGroups

	// mu guards the next three fields and the sources, and serialises changes of the configuration and
	// of the tables. It is locked after routeGroups.adding and before switcher.mu. No goroutine holds
	// it for two directories.
	mu            sync.Mutex
	endpointsHash uint64     // hash of the endpoints last given to New, Update or Reconfigure
	entries       []entry    // the configured endpoints and their discovery sources
	subset        *subsetter // nil until an endpoint is discovered

	knownURLs       atomic.Pointer[[]startup.Endpoint] // see rememberURLs
	knownHosts      atomic.Pointer[knownHosts]         // see rememberHosts
	checker         atomic.Pointer[checker.Checker]    // nil without a health check
	watchers        atomic.Pointer[watchers]
	idempotencyKeys atomic.Pointer[keyMemory] // nil until a call has one
	waiting         atomic.Int32              // calls in the queues of the group and its routes
}

// entry is an entry of Config.Endpoints, or the single entry for Config.Discover.
type entry struct {
	*endpointInUse         // the static endpoint, or the unresolved DNS name; nil for Config.Discover
	source         *source // nil for a static endpoint
}

// endpointInUse is an endpoint that the directory has selected for the tables. It is immutable.
type endpointInUse struct {
	Endpoint
	warmup float64 // slow-start factor for its weight; it reaches 1 by time, even without calls
	pod    *pod    // nil for a static endpoint

	missing     bool          // the last result of its source is empty
	placeholder bool          // it stands in for endpoints that have not been found yet
	firstLookup chan struct{} // see source.firstLookup and retryLoop.needsLookup
}

// config returns the configuration that is in force for the group, without the settings of a route.
func (d *directory) config() *snapshot { return d.root.current() }

// table returns the endpoint table of the group, whose drains and overrides its routes follow.
func (d *directory) table() *endpointTable { return d.root.table.Load() }

func (d *directory) isClosed() bool { return d.root.closed.Load() }

// start puts the first endpoints in use.
func (d *directory) start(endpoints []Endpoint) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.configure(endpoints)
	d.root.start(d.selectInUse(clock.Now()))
}

// setEndpoints puts a valid list of endpoints in use, and ends all drains. The caller holds d.mu.
func (d *directory) setEndpoints(endpoints []Endpoint) {
	g, old := d.root, d.table()
	d.configure(endpoints)
	for _, e := range d.entries {
		if e.source != nil {
			e.source.drained = nil
		}
	}
	g.inUse = d.selectInUse(clock.Now())
	old.closeExcept(g.inUse) // first, to free slots that new endpoints may need
	g.publishTable(g.rebuildTable(old, false))
}

// configure replaces the entries with those for a validated list of endpoints. It starts the
// lookups of new sources, and stops those of removed ones.
func (d *directory) configure(list []Endpoint) {
	old := d.entries
	d.entries = make([]entry, len(list))
	d.endpointsHash = hashEndpoints(list)
	for i, e := range list {
		d.entries[i] = d.entry(e, old)
	}
	if d.config().Discover != nil {
		s := newResolverSource(d.config().Discover)
		if len(old) > 0 {
			s = old[0].source
		}
		s.placeholders = s.newPods(list)
		d.entries = []entry{{source: s}}
	}
	for _, o := range old {
		if !slices.ContainsFunc(d.entries, func(e entry) bool { return e.source == o.source }) {
			o.source.close()
		}
	}
	for _, e := range d.entries {
		if e.source != nil && e.source.stop == nil {
			e.source.start(d)
		}
	}
	if d.switcher != nil {
		d.declareNames(nil) // The switcher needs them to select the endpoints.
		d.switcher.configure(d.entries)
	}
	d.reportPolicy(list)
}

// reportPolicy gives the cluster the hash of the group's configuration. The caller holds d.mu.
func (d *directory) reportPolicy(endpoints []Endpoint) {
	if d.root.standalone != nil {
		return // There are no peers to compare with.
	}
	list := make([]Endpoint, len(endpoints))
	for i, e := range endpoints {
		list[i] = d.entry(e, d.entries).Endpoint
	}
	d.root.owner.SetPolicy(d.config().policy(list))
}

var endpointsSeed = maphash.MakeSeed()

// hashEndpoints lets Reconfigure notice a changed list. Keeping a copy of the list instead would
// cost every group about 100 bytes for each endpoint.
func hashEndpoints(list []Endpoint) uint64 {
	var h maphash.Hash
	h.SetSeed(endpointsSeed)
	for _, e := range list {
		maphash.WriteComparable(&h, e)
	}
	return h.Sum64()
}

// entry returns the entry for a configured endpoint. It reuses the entry in old that already looks
// up the same endpoint, if there is one.
func (d *directory) entry(e Endpoint, old []entry) entry {
	n, err := dnslookup.Parse(e.URL)
	if err != nil { // the URL is valid, so it is a static endpoint
		e.Name = e.name()
		return entry{endpointInUse: &endpointInUse{Endpoint: e, warmup: 1}}
	}
	if n.Literal {
		return entry{endpointInUse: &endpointInUse{Endpoint: e.unresolvedEndpoint(n), warmup: 1}}
	}
	for _, o := range old {
		if o.source != nil && o.source.entry == e {
			return o
		}
	}
	return entry{&endpointInUse{Endpoint: e.unresolvedEndpoint(n)}, newDNSSource(e, n, d.config().DNS)}
}

// selectInUse returns the endpoints that should be in use now: the static ones, and this
// process's subset of the discovered ones. It records their names and URLs.
func (d *directory) selectInUse(now time.Duration) []*endpointInUse {
	var list, found []*endpointInUse
	taken := map[string]bool{}
	add := func(to *[]*endpointInUse, u *endpointInUse) {
		if !taken[u.Name] { // two names may lead to the same server
			taken[u.Name] = true
			*to = append(*to, u)
		}
	}
	entries := d.switcher.filter(d.entries)
	for _, e := range entries {
		switch {
		case e.source == nil:
			add(&list, e.endpointInUse)
		case len(e.source.known) == 0:
			for _, p := range e.source.placeholders {
				add(&list, &endpointInUse{Endpoint: p.Endpoint, warmup: 1, pod: p, placeholder: true, firstLookup: e.source.firstLookup})
			}
		}
	}
	for _, e := range entries {
		if s := e.source; s != nil && len(s.known) > 0 {
			for _, p := range s.pods.InUse(now) {
				add(&found, &endpointInUse{Endpoint: s.known[p.Name].Endpoint, warmup: p.Share, missing: p.Missing, pod: s.known[p.Name], firstLookup: s.firstLookup})
			}
		}
	}
	list = append(list, d.chooseSubset(found, MaxEndpoints-len(list))...)
	d.declareNames(list)
	d.rememberURLs(list)
	d.rememberHosts(list)
	return list
}

// refresh puts the result of selectInUse in use. It reports whether the endpoints changed in more
// than their slow-start factors.
func (d *directory) refresh(now time.Duration) (changed bool) {
	if d.isClosed() {
		return false
	}
	list := d.selectInUse(now)
	if d.root.hasInUse(list) {
		return false
	}
	changed = !slices.EqualFunc(list, d.root.inUse, func(a, b *endpointInUse) bool { return a.Endpoint == b.Endpoint })
	d.root.setInUse(list)
	return changed
}
