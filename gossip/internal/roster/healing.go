package roster

import (
	"maps"
	"net/netip"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

const (
	burst    = 10 * time.Second // if many members arrive within this time, they are the other side of a split
	young    = time.Minute      // in a member's first minute, they are just members of a fleet that is starting
	healsFor = 15 * time.Second // how long after the last of them the split counts as healing
)

// healing is what a roster knows about a split that is healing.
type healing struct {
	born    time.Duration // when this member started
	began   time.Duration // when the last burst of arrivals began
	arrived int           // members that arrived in it
	split   bool          // a burst was large enough to be the other side of a split
	at      time.Duration // when the last member of such a burst arrived
}

// arrives notes that a member is alive. The caller holds the lock and has not yet put the member on
// the list.
func (r *Roster) arrives(name string) {
	now, m := clock.Now(), &r.healing
	_, known := r.live[name]
	_, dead := r.losses.dead[name]
	if known || !dead && now-m.born < young {
		return
	}
	if now-m.began > burst {
		m.began, m.arrived = now, 0
	}
	m.arrived++
	if IsSplit(m.arrived, len(r.live)+1) {
		m.split, m.at = true, now
		r.Healing.Give()
	}
}

// IsHealing reports whether a split is healing.
func (r *Roster) IsHealing(now time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.frozen && r.healing.split && now-r.healing.at < healsFor
}

// sleepsFor is how long a member that was found dead may come back without knowing that it was.
const sleepsFor = 24 * time.Hour

// giveUp notes that the member at an address was found dead. The caller holds the lock.
func (r *Roster) giveUp(now time.Duration, at netip.AddrPort) {
	maps.DeleteFunc(r.gaveUp, func(_ netip.AddrPort, since time.Duration) bool { return now-since >= sleepsFor })
	if len(r.gaveUp) < MaxLive {
		r.gaveUp[at] = now
	}
}

// GaveUp reports whether the last member at an address was found dead. If packets come from there, it is
// alive after all.
func (r *Roster) GaveUp(at netip.AddrPort) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.gaveUp[at]
	return ok && !r.frozen
}

// IsSplit reports whether so many members are missing at once that they may be alive on the other
// side of a split.
func IsSplit(missing, members int) bool { return missing >= 2 && missing*3 >= members }
