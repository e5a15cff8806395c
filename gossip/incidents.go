package gossip

import (
	"cmp"
	"slices"
	"sync"
)

// maxIncidents is how many incidents a member keeps.
const maxIncidents = 100

func (c *cluster) Incidents() []Incident {
	return c.incidents.list()
}

func (c *cluster) OngoingIncidents() []Incident {
	c.incidents.mu.Lock()
	defer c.incidents.mu.Unlock()
	return slices.Clone(c.incidents.ongoing)
}

// recordOngoing replaces the interim records of the incidents that are not over.
func (w *watcher) recordOngoing(k *driverState) {
	var all []Incident
	for u := range k.endpoints {
		if r := w.endpoint.Ongoing(&u.notes.Endpoint); r != nil {
			r.ID = r.Member + "/ongoing/" + r.Service + "/" + r.Endpoint
			all = append(all, *r)
			if len(all) == maxIncidents {
				break
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Incident) int { return b.Began.Compare(a.Began) })
	x := &w.c.incidents
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ongoing = all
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

// add stores a completed incident unless it is a duplicate, and keeps the newest maxIncidents. It
// removes the interim record for the same endpoint.
func (x *incidents) add(r *Incident) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ongoing = slices.DeleteFunc(x.ongoing, func(o Incident) bool {
		return o.Member == r.Member && o.Service == r.Service && o.Endpoint == r.Endpoint
	})
	if slices.ContainsFunc(x.all, func(o *Incident) bool { return o.ID == r.ID }) {
		return
	}
	at, _ := slices.BinarySearchFunc(x.all, r, func(a, b *Incident) int {
		return cmp.Or(b.Ended.Compare(a.Ended), cmp.Compare(a.ID, b.ID))
	})
	x.all = slices.Insert(x.all, at, r)
	x.all = x.all[:min(len(x.all), maxIncidents)]
}
