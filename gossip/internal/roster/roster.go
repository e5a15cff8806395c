// Package roster keeps the list of live members from memberlist's events. It also knows which members
// died without leaving, whether a split is healing, and which keys the members hold.
package roster

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// MaxLive is the largest number of live members. Messages that a further member is alive are ignored.
const MaxLive = 4096

// Member is a live member.
type Member struct {
	Name, Addr string
	Self       bool
	Meta       // what it says about itself
}

// peer is what the roster knows about a live member.
type peer struct {
	Member
	keys string // fingerprints of keys that it holds, one after the other; empty if unknown
}

// Roster is the list of live members. memberlist calls its Notify methods with memberlist's own lock
// held, so no method calls memberlist.
type Roster struct {
	self    string
	count   atomic.Int64
	met     atomic.Bool // there has been another member
	refused atomic.Uint64
	unheard atomic.Int64    // the length of holders.unheard
	Changed syncutil.Signal // given when the list has changed
	Healing syncutil.Signal // given when a split begins to heal

	mu      sync.Mutex
	live    map[string]peer
	addrs   map[netip.AddrPort]int // number of live members at each address
	losses  losses
	healing healing
	gaveUp  map[netip.AddrPort]time.Duration // when the member at an address was found dead, unless there is another one now
	frozen  bool                             // this member has left, so nobody else counts any more
	heard   func(netip.AddrPort) bool

	holders holders
}

// New returns the roster of the member self.
func New(self string) *Roster {
	return &Roster{
		self: self, Changed: syncutil.NewSignal(), Healing: syncutil.NewSignal(),
		healing: healing{born: clock.Now()},
		live:    map[string]peer{}, addrs: map[netip.AddrPort]int{}, losses: losses{dead: map[string]death{}}, gaveUp: map[netip.AddrPort]time.Duration{},
	}
}

// NotifyAlive refuses members with a bad name or address, and members for which there is no room. By
// returning an error it keeps memberlist from adding them.
func (r *Roster) NotifyAlive(n *memberlist.Node) error {
	if why := badMember(n); why != "" {
		r.refused.Add(1)
		return fmt.Errorf("its %s", why)
	}
	r.mu.Lock()
	_, known := r.live[n.Name]
	full := len(r.live) >= MaxLive
	r.mu.Unlock()
	if full && !known {
		r.refused.Add(1)
		return fmt.Errorf("this member leaves it out, since it already knows %d live members, the most that a cluster can have", MaxLive)
	}
	return nil
}

func badMember(n *memberlist.Node) string {
	switch {
	case n.Name == "" || len(n.Name) > wire.MaxMember:
		return "name has a bad length"
	case !utf8.ValidString(n.Name) || strings.ContainsFunc(n.Name, func(c rune) bool { return c <= ' ' || c == 0x7f }):
		return "name contains a space or a control character, or is not UTF-8"
	case len(n.Addr) != 4 && len(n.Addr) != 16 || n.Port == 0:
		return "address is not valid"
	}
	return ""
}

// NotifyJoin adds a member.
func (r *Roster) NotifyJoin(n *memberlist.Node) { r.put(n) }

// NotifyUpdate updates a member whose metadata have changed.
func (r *Roster) NotifyUpdate(n *memberlist.Node) { r.put(n) }

func (r *Roster) put(n *memberlist.Node) {
	addr := AddrOf(n)
	m := Member{Name: strings.Clone(n.Name), Addr: addr.String(), Self: n.Name == r.self, Meta: decodeMeta(n.Meta)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.frozen {
		return
	}
	r.arrives(m.Name)
	p, known := r.live[m.Name]
	r.drop(m.Name)
	if !known && !m.Self && r.addrs[addr] == 0 { // otherwise it takes the place of the member at that address
		r.losses.comes(clock.Now(), m.Name, m.Addr)
		r.losses.company(clock.Now())
	}
	p.Member, p.keys = m, cmp.Or(m.Keys, p.keys)
	r.holders.add(addr, &p)
	r.live[m.Name] = p
	r.addrs[addr]++
	delete(r.gaveUp, addr)
	r.touch()
}

// NotifyLeave removes a member that has left or died. This member itself stays on its own list.
//
// memberlist does not say whether the member left or died, because the State of the Node is not set
// here. So members announce in their metadata that they are leaving.
func (r *Roster) NotifyLeave(n *memberlist.Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.frozen || n.Name == r.self {
		return
	}
	m, known := r.live[n.Name]
	r.drop(n.Name)
	switch {
	case !known:
	case m.Leaving:
		r.losses.leaves(clock.Now())
	case r.addrs[AddrOf(n)] == 0:
		r.giveUp(clock.Now(), AddrOf(n))
		r.losses.dies(clock.Now(), m.Name, m.Addr, r.heard == nil || r.heard(AddrOf(n)))
	}
	r.touch()
}

// Hear tells the roster how to find out whether a packet has ever come from the address of a live
// member. Without it every member counts as heard.
func (r *Roster) Hear(heard func(netip.AddrPort) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.heard = heard
}

// Missing returns how many members were found dead within the last five minutes, without having left
// and without a replacement. Their load may come back.
func (r *Roster) Missing(now time.Duration) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.losses.missing(now)
}

func (r *Roster) drop(name string) {
	m, ok := r.live[name]
	if !ok {
		return
	}
	delete(r.live, name)
	if a, err := netip.ParseAddrPort(m.Addr); err == nil {
		if r.addrs[a]--; r.addrs[a] <= 0 {
			delete(r.addrs, a)
		}
		r.holders.remove(a, &m)
	}
}

func (r *Roster) touch() {
	r.count.Store(int64(len(r.live)))
	r.unheard.Store(int64(len(r.holders.unheard)))
	if len(r.live) > 1 {
		r.met.Store(true)
	}
	r.Changed.Give()
}

// Freeze removes all other members for good.
func (r *Roster) Freeze() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.frozen = true
	r.forget()
}

// Forget removes all other members until they are heard of again.
func (r *Roster) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget()
}

func (r *Roster) forget() {
	for name := range r.live {
		if name != r.self {
			r.drop(name)
		}
	}
	r.touch()
}

// Has reports whether a live member has the given address.
func (r *Roster) Has(a netip.AddrPort) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.addrs[a] > 0
}

// Members returns the live members, sorted by name.
func (r *Roster) Members() []Member {
	r.mu.Lock()
	all := make([]Member, 0, len(r.live))
	for _, p := range r.live {
		all = append(all, p.Member)
	}
	r.mu.Unlock()
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Len returns the number of live members, including this one.
func (r *Roster) Len() int { return int(r.count.Load()) }

// Met reports whether there has ever been another member.
func (r *Roster) Met() bool { return r.met.Load() }

// Refused returns how many times NotifyAlive has refused a member.
func (r *Roster) Refused() uint64 { return r.refused.Load() }

// AddrOf returns the address of a memberlist node.
func AddrOf(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}
