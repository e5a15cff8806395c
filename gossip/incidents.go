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

// incidents are those that this member knows of.
type incidents struct {
	self string // this member's name

	mu  sync.Mutex
	all []*Incident // the newest first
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

// add keeps an incident, unless it is known already or older than all others that there is room for.
func (x *incidents) add(r *Incident) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if slices.ContainsFunc(x.all, func(o *Incident) bool { return o.ID == r.ID }) {
		return
	}
	at, _ := slices.BinarySearchFunc(x.all, r, func(a, b *Incident) int {
		return cmp.Or(b.Ended.Compare(a.Ended), cmp.Compare(a.ID, b.ID))
	})
	x.all = slices.Insert(x.all, at, r)
	x.all = x.all[:min(len(x.all), maxIncidents)]
}
