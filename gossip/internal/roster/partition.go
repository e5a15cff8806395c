package roster

import (
	"maps"
	"net/netip"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

const (
	// arrivalBurst is the period within which many arrivals indicate the other side of a partition.
	arrivalBurst = 10 * time.Second
	// startupPeriod is the time after this member's start in which new members are assumed to
	// belong to a starting fleet.
	startupPeriod = time.Minute
	// healsFor is how long after the last such arrival the partition counts as healing.
	healsFor = 15 * time.Second
)

// healing detects that a network partition is healing.
type healing struct {
	startedAt time.Duration // when this member started
	began     time.Duration // when the last burst of arrivals began
	arrived   int           // members that arrived in it
	split     bool          // a burst was large enough to be the other side of a partition
	at        time.Duration // when the last member of such a burst arrived
}

// recordArrival records that a member is alive. The caller holds the lock and has not yet added the
// member to the list.
func (r *Roster) recordArrival(name string) {
	now := clock.Now()
	m := &r.healing
	_, known := r.live[name]
	dead := r.losses.dead.has(name)
	if known || !dead && now-m.startedAt < startupPeriod {
		return
	}
	if now-m.began > arrivalBurst {
		m.began = now
		m.arrived = 0
	}
	m.arrived++
	if IsSplit(m.arrived, len(r.live)+1) {
		m.split, m.at = true, now
		r.Healing.Notify()
	}
}

// IsHealing reports whether a partition is healing.
func (r *Roster) IsHealing(now time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.frozen && r.healing.split && now-r.healing.at < healsFor
}

// deathMemory is how long the roster remembers a member that was declared dead. A suspended member
// may come back within this time without knowing that it was.
const deathMemory = 24 * time.Hour

// sweepInterval is the shortest time between two searches for expired deaths. A search for each
// death would make the loss of a zone cost the square of its size.
const sweepInterval = time.Minute

// recordDeath records that the member at an address was declared dead. The caller holds the lock.
func (r *Roster) recordDeath(now time.Duration, at netip.AddrPort) {
	if now-r.sweptAt >= sweepInterval {
		r.sweptAt = now
		maps.DeleteFunc(r.declaredDead, func(_ netip.AddrPort, since time.Duration) bool { return now-since >= deathMemory })
	}
	if len(r.declaredDead) < MaxLive {
		r.declaredDead[at] = now
	}
}

// DeclaredDead reports whether the last member at an address was declared dead. If packets arrive
// from there, it is alive after all.
func (r *Roster) DeclaredDead(at netip.AddrPort) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.declaredDead[at]
	return ok && !r.frozen
}

// IsSplit reports whether enough members are missing at once that they may be alive on the other
// side of a partition.
func IsSplit(missing, members int) bool { return missing >= 2 && missing*3 >= members }
