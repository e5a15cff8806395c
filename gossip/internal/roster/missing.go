package roster

import "time"

const (
	missingFor = 5 * time.Minute // how long a dead member counts as missing
	// discoveryPeriod is the time after the first contact in which members that appear may be
	// existing ones that this member did not know yet.
	discoveryPeriod = 3 * time.Second
	// replacesFor is how long a new member can offset a death that is detected later.
	replacesFor = 20 * time.Second
)

// losses tracks the missing members: those that were declared dead without having left, and have
// neither returned nor been replaced. They crashed or were cut off.
//
// A restarted replica has a new name. It replaces the member that was at its address. If there was
// none, for example because a whole node died, it replaces any missing member. The new replica
// often appears before the old one's death is detected.
//
// A member that has just started learns of recently dead members as if they were alive, but never
// receives a packet from them. It is most likely one of their replacements, so they do not count as
// missing.
type losses struct {
	dead      deaths
	met       time.Duration   // when this member first met another one; 0 if never
	newcomers []time.Duration // arrival times of new members that have not replaced one yet
}

// firstContact records that there is another member. This member counts as a newcomer itself,
// because it may replace one whose death has not been detected yet.
func (l *losses) firstContact(now time.Duration) {
	if l.met == 0 {
		l.met = now
		l.newcomers = []time.Duration{now}
	}
}

// joins records a live member that was not on the list.
func (l *losses) joins(now time.Duration, name, addr string) {
	had := l.dead.len()
	l.dead.remove(name)
	l.dead.removeAt(addr)
	if l.dead.len() < had || l.met == 0 || now-l.met < discoveryPeriod {
		return
	}
	if oldest, ok := l.dead.oldest(); ok {
		l.dead.remove(oldest.name)
		return
	}
	l.forget(now)
	if len(l.newcomers) < MaxLive {
		l.newcomers = append(l.newcomers, now)
	}
}

// leaves records that a member has left. It reports whether a newcomer has already replaced it.
func (l *losses) leaves(now time.Duration) (replaced bool) {
	l.forget(now)
	if len(l.newcomers) == 0 {
		return false
	}
	l.newcomers = l.newcomers[1:]
	return true
}

// dies records that a member was declared dead. contacted says whether a packet has ever arrived
// from it.
func (l *losses) dies(now time.Duration, name, addr string, contacted bool) {
	if !contacted && now-l.met < replacesFor {
		return
	}
	if !l.leaves(now) && l.dead.len() < MaxLive {
		l.dead.add(death{name, addr, now})
	}
}

func (l *losses) missing(now time.Duration) int {
	for {
		oldest, ok := l.dead.oldest()
		if !ok || now-oldest.at < missingFor {
			return l.dead.len()
		}
		l.dead.remove(oldest.name)
	}
}

// forget drops newcomers that arrived too long ago to replace a member.
func (l *losses) forget(now time.Duration) {
	for len(l.newcomers) > 0 && now-l.newcomers[0] > replacesFor {
		l.newcomers = l.newcomers[1:]
	}
}
