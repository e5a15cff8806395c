package guarantee

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/sim"
)

// mergeChecker checks G8. It keeps a second node for one member, the twin, which receives the same
// verdicts in another order and more than once, and must hold the same ones after every tick. The
// twin receives no reports, because an aggregator evaluates them as they arrive and so their order
// may matter. Checking stops once messages have been forged: if two verdicts have the same version
// and different contents, the first to arrive wins.
type mergeChecker struct {
	of      *sim.Member
	twin    *member.Member
	pending []pending
	rand    *rand.Rand
}

type pending struct {
	data []byte
	at   time.Duration // by the member's clock
}

func (x *mergeChecker) setMembers(w *sim.World, m *sim.Member) {
	switch {
	case x.of == nil && m.Index == len(w.Members())/2 || x.of == m && x.twin == nil:
		x.of, x.rand = m, rand.New(rand.NewPCG(1, uint64(m.Index)))
		x.twin = member.New(m.Name, m.Incarnation())
	case x.of != m:
		return
	}
	x.flush() // with the old list, since these messages came before the new one
	x.twin.SetMembers(member.NewRoster(m.Peers()))
}

func (x *mergeChecker) restarted(m *sim.Member) {
	if x.of == m {
		x.twin, x.pending = nil, nil
	}
}

func (x *mergeChecker) delivered(w *sim.World, m *sim.Member, data []byte) {
	if x.of == m && x.twin != nil {
		if _, ok := wire.Age(data); ok {
			x.pending = append(x.pending, pending{bytes.Clone(data), m.Local(w.Now())})
		}
	}
}

// flush delivers the pending messages to the twin in random order, each of them one to three times.
func (x *mergeChecker) flush() {
	var all []pending
	for _, p := range x.pending {
		for range 1 + x.rand.IntN(3) {
			all = append(all, p)
		}
	}
	x.rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, p := range all {
		x.twin.Deliver(p.at, p.data)
	}
	x.pending = x.pending[:0]
}

func (x *mergeChecker) ticked(c *Checker, w *sim.World, m *sim.Member) {
	if x.of != m || x.twin == nil || w.Forged() {
		return
	}
	x.flush()
	for i, s := range w.Services() {
		if !m.Uses(i) { // its node need not keep verdicts about services that it does not use
			continue
		}
		for _, e := range s.Servers {
			ours, twins := held(m.Node(), s.Name, e.Name, m.Name), held(x.twin, s.Name, e.Name, m.Name)
			c.check(w, "G8", ours == twins, "%s holds %s; with the same messages in another order it would hold %s", m.Name, ours, twins)
		}
	}
}

// held describes the verdicts of other members that a node holds about an endpoint.
func held(n *member.Member, service, endpoint, self string) string {
	var l []string
	for v := range n.Verdicts(0, service, endpoint) {
		if o := v.Origin; o.Member != self {
			l = append(l, fmt.Sprintf("%s:%d.%d admit ratio %d, %v, %v", o.Member, o.Incarnation, o.Seq, v.Row.AdmitRatio, v.Row.Mode, v.Row.Pushback))
		}
	}
	slices.Sort(l)
	return strings.Join(l, "; ")
}
