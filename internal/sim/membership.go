package sim

import (
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// membership simulates memberlist: it decides which members each member knows. Crashes are detected
// late, unreachable members are declared dead, and after a partition the rejoin loop merges the
// sides again. All delays were measured with memberlist.
type membership struct {
	version uint64
	block   Blocked
	sides   [2]sideView // a partition has at most two sides
	splits  int         // number of splits and heals so far
	lost    bool        // during a partition, a side has declared members of the other dead
	crashed int         // members that have crashed, and were not replaced
}

// sideView is the list of members that one side of a partition ends up with.
type sideView struct {
	roster *member.Roster
	names  []string
}

// detectionDelay returns how long it takes until the first member notices a crash.
func detectionDelay(members int) time.Duration {
	return 7*time.Second + time.Duration(1.3*math.Log(float64(max(members, 10))/10)*float64(time.Second))
}

// After a partition, each side declares the members of the other dead one by one. A smaller side
// takes longer, since it has fewer members to confirm a suspicion and more members to suspect.
// These times since the first such declaration were measured with memberlist and 5 to 60 members in
// virtual time (15 splits of 60/40):
//
//	                                      larger side   smaller side
//	half of the other side declared dead     2 to 4 s      6 to 10 s
//	all of the other side declared dead     5 to 16 s     15 to 37 s
const (
	evenLag            = 5 * time.Second  // mean lag if both sides have the same size
	lagPower           = 2                // exponent of the ratio of the sides
	maxLag             = 33 * time.Second // longest lag
	listUpdateInterval = time.Second      // time between two updates of the lists of members
)

// lag draws how long after the first detection one side declares a member of the other dead. The
// arguments are the sizes of the two sides.
func (w *World) lag(ours, theirs int) time.Duration {
	mean := evenLag.Seconds() * math.Pow(float64(theirs)/float64(max(ours, 1)), lagPower)
	return min(time.Duration(w.faultRand.ExpFloat64()*mean*float64(time.Second)), maxLag)
}

// propagationDelay returns how long a membership change takes from the first member to the last.
func propagationDelay(members int) time.Duration {
	return 100*time.Millisecond + time.Duration(.1*math.Log(float64(members+1))*float64(time.Second))
}

// settle gives every member its current list of members at once.
func (v *membership) settle(w *World) {
	v.rebuild(w)
	for _, m := range w.live {
		v.deliver(w, m, v.version, v.sides[m.side])
	}
}

// change gives every member the list of members as it is now, after about d. A member ignores an
// older list that reaches it later.
func (v *membership) change(w *World, d time.Duration) {
	v.rebuild(w)
	version, islands := v.version, v.sides
	for _, m := range w.live {
		late := d + time.Duration(w.faultRand.Float64()*float64(propagationDelay(len(w.live))))
		side := islands[m.side]
		w.After(late, func() { v.deliver(w, m, version, side) })
	}
}

// rebuild computes a new version of each side's list of members.
func (v *membership) rebuild(w *World) {
	v.version++
	for i := range v.sides {
		v.sides[i] = sideView{}
	}
	for _, m := range w.live {
		v.sides[m.side].names = append(v.sides[m.side].names, m.Name)
		if v.block != nil && m.declaredDeadAt > w.now {
			other := &v.sides[1-m.side]
			other.names = append(other.names, m.Name)
		}
	}
	for i := range v.sides {
		missing := v.crashed
		if v.lost {
			missing += len(w.live) - len(v.sides[i].names)
		}
		v.sides[i].roster = member.List{Names: v.sides[i].names, Missing: missing}.Roster()
	}
}

// deliver gives m a list of members, unless it has a newer one.
func (v *membership) deliver(w *World, m *Member, version uint64, now sideView) {
	if !m.alive || version <= m.view {
		return
	}
	m.view, m.clusterSize = version, len(now.names)
	if m.node != nil {
		m.node.SetMembers(now.roster)
		m.setBudgetRoster(now.roster)
		m.decided = slices.DeleteFunc(m.decided, func(d member.Decision) bool { return !slices.Contains(now.roster.Top(d.Service), m.Name) })
		m.peers = now.names
		if w.watch != nil {
			w.watch.MembersChanged(w, m)
		}
	}
}

func (v *membership) blocked(from, to *Member) bool {
	return !to.alive || v.block != nil && v.block(from, to)
}

// randomPeers picks up to n distinct random members that m believes to be alive, as memberlist
// does.
func (v *membership) randomPeers(w *World, m *Member, n int) (l []*Member) {
	for try := 0; try < 3*len(m.peers) && len(l) < n; try++ {
		to := w.byName[m.peers[w.netRand.IntN(len(m.peers))]]
		if to != m && !slices.Contains(l, to) {
			l = append(l, to)
		}
	}
	return l
}

// Aggregators returns the aggregators of a service, the highest ranked first, assuming that all
// live members know each other.
func (w *World) Aggregators(service int) (l []*Member) {
	var names []string
	for _, m := range w.live {
		names = append(names, m.Name)
	}
	for _, name := range quorum.Top(quorum.List(names), w.services[service].Name) {
		l = append(l, w.byName[name])
	}
	return l
}

// Crash ends a member without notice. The others notice it after a while.
func (w *World) Crash(m *Member) {
	w.Tracef("%s crashes", m.Name)
	w.remove(m)
	w.membership.crashed++
	w.membership.change(w, detectionDelay(len(w.live)))
}

// Leave ends a member gracefully: the others learn of it at once.
func (w *World) Leave(m *Member) {
	w.Tracef("%s leaves", m.Name)
	w.remove(m)
	w.membership.change(w, 100*time.Millisecond)
}

func (w *World) remove(m *Member) {
	m.alive = false
	for i, l := range w.live {
		if l == m {
			w.live = append(w.live[:i:i], w.live[i+1:]...)
		}
	}
	for i := range m.eps {
		for _, ep := range m.eps[i] {
			w.services[i].Count.recordAdvice(w, ep.Advice(), &Advice{AdmitRatio: admitAll})
		}
	}
}

// Join starts a new member.
func (w *World) Join() *Member {
	m := w.add(nil)
	w.Tracef("%s joins", m.Name)
	w.membership.crashed = max(w.membership.crashed-1, 0) // it replaces one
	w.membership.rebuild(w)
	w.membership.deliver(w, m, w.membership.version, w.membership.sides[m.side])
	w.membership.change(w, 100*time.Millisecond)
	return m
}

// Restart ends a member and starts it again at once, with the same name and without its state.
func (w *World) Restart(m *Member) {
	w.Tracef("%s restarts", m.Name)
	m.incarnation++
	for i := range m.eps {
		for _, ep := range m.eps[i] {
			w.services[i].Count.recordAdvice(w, ep.Advice(), &Advice{AdmitRatio: admitAll})
		}
	}
	m.view = 0
	m.broadcasts = broadcastQueue{due: m.broadcasts.due}
	m.start(w)
	w.membership.deliver(w, m, w.membership.version, w.membership.sides[m.side])
}

// Split partitions the members for which far returns true from the others. Messages between the
// sides are lost in both directions or, if oneWay is true, only those from the far side. After a
// while each side declares the other dead.
func (w *World) Split(far func(*Member) bool, oneWay bool) {
	w.Tracef("the members split")
	for _, m := range w.members {
		m.side = 0
		if far(m) {
			m.side = 1
		}
	}
	w.membership.block = func(from, to *Member) bool {
		return from.side != to.side && (!oneWay || from.side == 1)
	}
	sides := [2]int{}
	for _, m := range w.live {
		sides[m.side]++
	}
	first := detectionDelay(len(w.live))
	last := w.now + first
	for _, m := range w.live {
		m.declaredDeadAt = w.now + first + w.lag(sides[1-m.side], sides[m.side])
		last = max(last, m.declaredDeadAt)
	}
	w.membership.splits++
	w.membership.expire(w, w.membership.splits, first, last)
}

// expire updates the lists of members after d, and then every second until last, so that each side
// loses the members that it has declared dead by then.
func (v *membership) expire(w *World, split int, d, last time.Duration) {
	w.After(d, func() {
		if v.splits != split {
			return
		}
		v.lost = true
		v.change(w, 0)
		if w.now < last {
			v.expire(w, split, listUpdateInterval, last)
		}
	})
}

// Heal ends a split. Up to 15 s later the rejoin loop brings the sides together again.
func (w *World) Heal() {
	w.Tracef("the split heals")
	w.membership.block, w.membership.lost = nil, false
	w.membership.splits++
	for _, m := range w.members {
		m.side = 0
	}
	late := time.Duration(w.faultRand.Float64() * 15 * float64(time.Second))
	w.membership.change(w, late)
}

// Sides returns the number of sides: 2 during a split, else 1.
func (w *World) Sides() int {
	if w.membership.block != nil {
		return 2
	}
	return 1
}

// Processes returns how many processes there have been, including restarts.
func (w *World) Processes() (n int) {
	for _, m := range w.members {
		n += int(m.incarnation)
	}
	return n
}
