package gossip

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// usesStableAfter is how long the set of services and quotas must be unchanged before it is
// announced. It avoids an announcement for each one while a program starts.
const usesStableAfter = 5 * time.Second

// unrelatedPrograms tracks the programs in the cluster that have no service or quota in common with
// this one.
type unrelatedPrograms struct {
	uses      string        // this process's services and quotas, encoded by roster.UsesOf
	since     time.Duration // when uses last changed
	announced bool          // uses has been announced
	names     []string      // the unrelated programs
}

// setUses records what this process uses, and reports whether to announce it now.
func (s *unrelatedPrograms) setUses(now time.Duration, live []roster.Member, program, uses string) (announce bool) {
	if uses != s.uses {
		s.uses = uses
		s.since = now
		s.announced = false
	}
	if s.announced || now-s.since < usesStableAfter {
		return false
	}
	s.announced = true
	s.update(live, program)
	return true
}

// update recomputes the list. It is empty until this process's uses are stable.
func (s *unrelatedPrograms) update(live []roster.Member, program string) {
	s.names = nil
	if s.announced {
		s.names = roster.UnrelatedPrograms(live, program, s.uses)
	}
}

// announceUses announces the services and quotas that this process uses, if they have changed.
func (d *driver) announceUses(now time.Duration) {
	var names []string
	for _, s := range d.used.All() {
		names = append(names, "service "+s.name)
	}
	for _, q := range d.c.allShares() {
		names = append(names, "quota "+q.Name())
	}
	uses := roster.UsesOf(names)
	announce := d.unrelated.setUses(now, d.members, d.c.cfg.Program, uses)
	if !announce {
		return
	}
	changed := d.c.delegate.updateMeta(func(m *roster.Meta) { m.Uses = uses })
	if changed {
		d.c.metadataChanged()
	}
}

func (c *cluster) CoordPeersCall(service string) bool {
	mark := roster.UsesOf([]string{"service " + service})
	return slices.ContainsFunc(c.roster.Members(), func(m roster.Member) bool {
		return !m.Self && roster.HasMark(m.Uses, mark)
	})
}

// checkUnrelated sets h.Strangers, and logs the list when it changes.
func (w *watcher) checkUnrelated(k *driverState, h *diagnostics.Health) {
	h.Strangers = k.unrelated.names[:min(len(k.unrelated.names), maxListed)]
	if slices.Equal(h.Strangers, w.unrelated) {
		return
	}
	w.unrelated = h.Strangers
	if len(w.unrelated) > 0 {
		w.c.cfg.Logger.Info("gossip: other programs in this cluster call no service that this one calls; if they belong to something else, give each side a Config.Cluster and Config.Keys of its own",
			"programs", strings.Join(w.unrelated, ", "), "program", w.c.cfg.Program, "cluster", w.c.cfg.Cluster)
	}
}

// metadataChanged schedules a broadcast of this member's metadata. It does not block.
func (c *cluster) metadataChanged() { c.metaChanged.Notify() }

// publishMetadata passes each change of this member's metadata to memberlist, until ctx ends.
func (c *cluster) publishMetadata(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.metaChanged:
		}
		c.nodeLock.Lock()
		_ = c.ml.Load().UpdateNode(time.Nanosecond) // gossiped despite the timeout; 0 would block
		c.nodeLock.Unlock()
	}
}

// chanMutex is a mutex that may be held while time passes. Unlike with a sync.Mutex, a goroutine
// that waits for it does not stop the clock of a synctest bubble.
type chanMutex chan struct{}

func (t chanMutex) Lock()   { t <- struct{}{} }
func (t chanMutex) Unlock() { <-t }
