package gossip

import (
	"cmp"
	"slices"
	"sync"

	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// maxIncidents is how many incidents a member keeps.
const maxIncidents = 100

func (c *cluster) Incidents() []Incident {
	return c.incidents.list()
}

func (c *cluster) OngoingIncidents() []Incident {
	if c.Closed() {
		return nil
	}
	c.incidents.mu.Lock()
	defer c.incidents.mu.Unlock()
	return slices.Clone(c.incidents.ongoing)
}

// recordOngoing replaces the interim records of the incidents that are not over.
func (w *watcher) recordOngoing(k *driverState) {
	all := w.endpoint.Ongoing(k.monitored)
	slices.SortStableFunc(all, func(a, b Incident) int { return b.Began.Compare(a.Began) })
	x := &w.c.incidents
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ongoing = slices.Clone(all[:min(len(all), maxIncidents)])
}

// incidents holds the incident records of this member, and those received from others.
type incidents struct {
	self string // this member's name

	mu      sync.Mutex
	all     []*Incident // the newest first
	ongoing []Incident  // interim records of this member, the newest first
}

func (x *incidents) list() []Incident {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := make([]Incident, len(x.all))
	for i, r := range x.all {
		all[i] = *r
	}
	return all
}

// add stores a completed incident, and keeps the newest maxIncidents. Of several members' records of one
// incident it keeps its own, or else the first.
func (x *incidents) add(r *Incident) {
	x.mu.Lock()
	defer x.mu.Unlock()
	isDuplicate := func(o *Incident) bool { return o.ID == r.ID || o.Member != r.Member && incident.SameIncident(o, r) }
	if r.Member == x.self {
		x.all = slices.DeleteFunc(x.all, isDuplicate)
		x.ongoing = slices.DeleteFunc(x.ongoing, func(o Incident) bool { return incident.IdentityOf(&o) == incident.IdentityOf(r) })
	} else if slices.ContainsFunc(x.all, isDuplicate) {
		return
	}
	at, _ := slices.BinarySearchFunc(x.all, r, func(a, b *Incident) int {
		return cmp.Or(b.Ended.Compare(a.Ended), cmp.Compare(a.ID, b.ID))
	})
	x.all = slices.Insert(x.all, at, r)
	x.all = x.all[:min(len(x.all), maxIncidents)]
}
