package failover

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/murmuration-go/murmuration/internal/board"
	"github.com/murmuration-go/murmuration/internal/lazy"
	"github.com/murmuration-go/murmuration/internal/subset"
)

// chooser chooses the endpoints in use if more are found than this process should use; package
// subset has the rules. Group.mu guards it.
type chooser struct {
	size  int         // Config.Subset
	fleet board.Fleet // nil: the other callers are unknown
	self  string      // in the fleet; random without one
	rule  subset.Rule // that of the fleet, or subset.Alone

	members []subset.Member // as last known
	last    choice          // and what came of it
}

// choice is what a choice depends on, and its result.
type choice struct {
	members    []subset.Member
	pods       []subset.Pod
	size, most int
	chosen     []int
}

func newChooser(size int, c Cluster) *chooser {
	x := &chooser{size: size, self: fmt.Sprintf("%016x", rand.Uint64()), rule: subset.Alone}
	if fleet, ok := c.(board.Fleet); ok && board.Present(c) {
		x.fleet = fleet
		x.self, _ = fleet.CoordMembers()
		if c, ok := c.(subset.Cluster); ok && c.CoordSubset() != nil {
			x.rule = c.CoordSubset()
		}
	}
	return x
}

// choose returns the indices of the pods that a process in the given zone uses. There is room for so
// many. It works them out anew only if something has changed.
func (x *chooser) choose(zone string, pods []subset.Pod, room int) []int {
	now := choice{pods: pods, size: room, most: room}
	switch {
	case x.size > 0 && x.fleet == nil:
		now.size = min(x.size, room)
		now.most = now.size
	case x.size >= 0 && x.fleet != nil:
		now.size = min(cmp.Or(x.size, defaultSubset), room)
	}
	if len(pods) > now.size {
		now.members = x.known()
	}
	if l := &x.last; now.size != l.size || now.most != l.most || !slices.Equal(now.pods, l.pods) || !slices.Equal(now.members, l.members) {
		now.chosen = x.rule(subset.Member{Name: x.self, Zone: zone}, now.members, pods, now.size, now.most)
		x.last = now
	}
	return x.last.chosen
}

// known returns the members of the cluster. When this process has left it, they are those before,
// since other endpoints would not be worth new connections.
func (x *chooser) known() []subset.Member {
	if x.fleet == nil {
		return nil
	}
	if _, all := x.fleet.CoordMembers(); len(all) > 0 {
		x.members = make([]subset.Member, len(all))
		for i, m := range all {
			x.members[i] = subset.Member(m)
		}
	}
	return x.members
}

// choose returns those of the endpoints found that this process uses. There is room for so many.
func (g *Group) choose(found []*member, room int) []*member {
	if len(found) == 0 {
		return nil
	}
	r := lazy.Get(&g.rivals)
	if r.subset == nil {
		r.subset = newChooser(g.config.Subset, g.config.Cluster)
	}
	pods := make([]subset.Pod, len(found))
	for i, m := range found {
		pods[i] = subset.Pod{Name: m.Name, Zone: m.Zone, Priority: m.Priority}
	}
	var chosen []*member
	for _, i := range r.subset.choose(g.config.Zone, pods, room) {
		chosen = append(chosen, found[i])
	}
	return chosen
}
