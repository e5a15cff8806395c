package failover

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/failover/internal/dnslookup"
	"github.com/murmuration-go/murmuration/internal/monitor/labels"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// entry is an entry of the configuration.
type entry struct {
	*member         // the endpoint, or the one for the name itself; nil for Config.Discover
	source  *source // nil if the entry is an endpoint by itself
}

// member is an endpoint in use. It is never changed.
type member struct {
	Endpoint
	warmup float64 // of its weight; less than 1 while it is new
	pod    *pod    // nil for an endpoint that is in the configuration itself

	missing     bool          // in the last answer of its source
	placeholder bool          // it stands for endpoints that are not known yet
	firstLookup chan struct{} // see way.waits and source
}

// configure replaces the entries by those for a list of endpoints that has been checked. It starts
// new lookups and ends those that are not needed any more.
func (g *Group) configure(list []Endpoint) {
	old := g.entries
	g.entries = make([]entry, len(list))
	g.endpointsHash = hashEndpoints(list)
	for i, e := range list {
		g.entries[i] = g.entry(e, old)
	}
	if g.config.Discover != nil {
		s := newResolverSource(g.config.Discover)
		if len(old) > 0 {
			s = old[0].source
		}
		s.placeholders = s.newPods(list)
		g.entries = []entry{{source: s}}
	}
	for _, o := range old {
		if !slices.ContainsFunc(g.entries, func(e entry) bool { return e.source == o.source }) {
			o.source.close()
		}
	}
	for _, e := range g.entries {
		if e.source != nil && e.source.stop == nil {
			e.source.start(g)
		}
	}
	if g.switcher != nil {
		g.switcher.configure(g.entries)
	}
	g.reportPolicy(list)
}

var endpointsSeed = maphash.MakeSeed()

// hashEndpoints lets Reconfigure notice a changed list. Keeping a copy of the list instead would cost
// every group about 100 bytes for each endpoint.
func hashEndpoints(list []Endpoint) uint64 {
	var h maphash.Hash
	h.SetSeed(endpointsSeed)
	for _, e := range list {
		maphash.WriteComparable(&h, e)
	}
	return h.Sum64()
}

// reportPolicy gives the cluster the hash of the group's configuration. The caller holds g.mu.
func (g *Group) reportPolicy(endpoints []Endpoint) {
	list := make([]Endpoint, len(endpoints))
	for i, e := range endpoints {
		list[i] = g.entry(e, g.entries).Endpoint
	}
	g.shared.Policy().Tell(upstream.PartGroup, g.current().policy(list))
}

// entry returns the entry for an endpoint of the configuration. If it is looked up already, the
// entry is the old one.
func (g *Group) entry(e Endpoint, old []entry) entry {
	n, err := dnslookup.Parse(e.URL)
	if err != nil { // an endpoint by itself, since it has been checked
		e.Name = e.name()
		return entry{member: &member{Endpoint: e, warmup: 1}}
	}
	if n.Literal {
		return entry{member: &member{Endpoint: e.unresolvedEndpoint(n), warmup: 1}}
	}
	for _, o := range old {
		if o.source != nil && o.source.entry == e {
			return o
		}
	}
	return entry{&member{Endpoint: e.unresolvedEndpoint(n)}, newDNSSource(e, n, g.config.DNS)}
}

// selectMembers returns the endpoints that are to be in use now: those of the configuration, and this
// process's part of those found. It tells package origin where they come from.
func (g *Group) selectMembers(now time.Duration) []*member {
	var list, found []*member
	taken := map[string]bool{}
	add := func(to *[]*member, m *member) {
		if !taken[m.Name] { // two names may lead to the same server
			taken[m.Name] = true
			*to = append(*to, m)
		}
	}
	inUse := g.switcher.filter(g.entries)
	for _, e := range inUse {
		switch {
		case e.source == nil:
			add(&list, e.member)
		case len(e.source.known) == 0:
			for _, p := range e.source.placeholders {
				add(&list, &member{Endpoint: p.Endpoint, warmup: 1, pod: p, placeholder: true, firstLookup: e.source.firstLookup})
			}
		}
	}
	for _, e := range inUse {
		if s := e.source; s != nil && len(s.known) > 0 {
			for _, p := range s.pods.InUse(now) {
				add(&found, &member{Endpoint: s.known[p.Name].Endpoint, warmup: p.Share, missing: p.Missing, pod: s.known[p.Name], firstLookup: s.firstLookup})
			}
		}
	}
	entries := map[string]string{}
	for _, m := range list {
		entries[m.Name] = m.Name
	}
	for _, m := range g.chooseSubset(found, MaxEndpoints-len(list)) {
		entries[m.Name] = m.pod.source.name
		list = append(list, m)
	}
	labels.Tell(now, g.service, entries)
	return list
}

// refresh puts the endpoints in use that are listed now. It reports whether they differ from those
// before in more than their shares.
func (g *Group) refresh(now time.Duration) (changed bool) {
	if g.closed.Load() {
		return false
	}
	list := g.selectMembers(now)
	if g.hasMembers(list) {
		return false
	}
	changed = !slices.EqualFunc(list, g.members, func(a, b *member) bool { return a.Endpoint == b.Endpoint })
	g.setMembers(list)
	return changed
}

// hasMembers reports whether these are the endpoints in use, with the same shares.
func (g *Group) hasMembers(list []*member) bool {
	return slices.EqualFunc(list, g.members, func(a, b *member) bool { return *a == *b })
}

// setMembers puts other endpoints in use.
func (g *Group) setMembers(list []*member) {
	old := g.routes.Load()
	old.closeExcept(list) // first, since new endpoints may need the room
	g.members = list
	r := g.rebuildTable(old, true)
	r.beforeDrain, r.drainStart = g.pruneDrainTables(old.beforeDrain, r), old.drainStart
	g.publishTable(r)
}

// pruneDrainTables returns the routes before a drain that is still under way, without the endpoints that are
// not in now any more.
func (g *Group) pruneDrainTables(r, now *endpointTable) *endpointTable {
	if r == nil {
		return nil
	}
	left := slices.DeleteFunc(slices.Clone(r.targets), func(t *target) bool { return now.find(t.Name) == nil })
	if len(left) == 0 {
		return nil
	}
	p := newEndpointTable(g.config.Zone, left)
	p.beforeDrain, p.drainStart = g.pruneDrainTables(r.beforeDrain, now), r.drainStart
	return p
}
