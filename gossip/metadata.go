package gossip

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
)

// steady is for how long a process must have used the same services before it tells the others which they are. Programs begin to use
// them one after the other.
const steady = 5 * time.Second

// strangers finds out which programs of the cluster have nothing in common with this one.
type strangers struct {
	uses  string        // what this process uses, as roster.UsesOf has it
	since time.Duration // since when
	told  bool          // the others have been told
	names []string      // the programs
}

// use takes in what this process uses. It reports whether the others should be told.
func (s *strangers) use(now time.Duration, live []roster.Member, program, uses string) (tell bool) {
	if uses != s.uses {
		s.uses, s.since, s.told = uses, now, false
	}
	if s.told || now-s.since < steady {
		return false
	}
	s.told = true
	s.judge(live, program)
	return true
}

// judge finds the programs anew. Until it is clear what this process uses there are none.
func (s *strangers) judge(live []roster.Member, program string) {
	s.names = nil
	if s.told {
		s.names = roster.UnrelatedPrograms(live, program, s.uses)
	}
}

// tellUses tells the others which services and quotas this process uses, if that has changed.
func (d *driver) tellUses(now time.Duration) {
	var names []string
	for _, s := range d.used.All() {
		names = append(names, "service "+s.name)
	}
	for _, q := range d.c.allShares() {
		names = append(names, "quota "+q.Name())
	}
	uses := roster.UsesOf(names)
	if d.strangers.use(now, d.members, d.c.cfg.Program, uses) && d.c.delegate.describe(func(m *roster.Meta) { m.Uses = uses }) {
		d.c.tellAboutSelf()
	}
}

func (c *cluster) CoordPeersCall(service string) bool {
	mark := roster.UsesOf([]string{"service " + service})
	return slices.ContainsFunc(c.roster.Members(), func(m roster.Member) bool {
		return !m.Self && roster.HasMark(m.Uses, mark)
	})
}

// strangers fills in what Health says about programs that have nothing in common with this one, and logs their names.
func (w *watcher) strangers(k *known, h *Health) {
	h.Strangers = k.strangers.names[:min(len(k.strangers.names), mostShown)]
	if slices.Equal(h.Strangers, w.strange) {
		return
	}
	if w.strange = h.Strangers; len(w.strange) > 0 {
		w.c.cfg.Logger.Info("gossip: other programs in this cluster call no service that this one calls; if they belong to something else, give each side a Config.Cluster and Config.Keys of its own",
			"programs", strings.Join(w.strange, ", "), "program", w.c.cfg.Program, "cluster", w.c.cfg.Cluster)
	}
}

// mostTell is how many replicas of a program tell the others for which service their calls fail. In a large fleet all of them find
// out at the same time, and each tells everybody.
const mostTell = 16

// tellBelow tells the others for which service the calls of this process fail, if that has changed. Members that call this process
// may get no answer while it waits for that service, and must not blame it.
func (d *driver) tellBelow(now time.Duration) {
	if now-d.told < time.Second { // all members hear each change
		return
	}
	before := 0
	for _, m := range d.members {
		if m.Program == d.c.cfg.Program && m.Name < d.c.name {
			before++
		}
	}
	below := ""
	if before < mostTell {
		below = d.watcher.endpoint.Below()
	}
	if d.c.delegate.describe(func(m *roster.Meta) { m.Below = below }) {
		d.c.tellAboutSelf()
		d.told = now
	}
}

// tellAboutSelf has this member's changed metadata sent to the others. It does not wait.
func (c *cluster) tellAboutSelf() { c.described.Notify() }

// announce gives memberlist this member's metadata whenever they have changed, until ctx ends.
func (c *cluster) announce(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.described:
		}
		c.changing.Lock()
		_ = c.ml.Load().UpdateNode(time.Nanosecond) // it is gossiped in any case; with 0 this would wait until then
		c.changing.Unlock()
	}
}

// turn is a lock that is held while time passes. Unlike a sync.Mutex it lets the clock of a synctest bubble go on.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }
