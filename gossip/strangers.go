package gossip

import (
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
		s.names = roster.Strangers(live, program, s.uses)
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
