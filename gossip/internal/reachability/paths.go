// Package reachability finds out to which members this one cannot talk, by UDP or by TCP. It concludes this
// from the packets that arrive and from the connections that succeed or fail.
//
// Members exchange most messages by UDP. They use TCP to join and to exchange their full state. If a
// firewall or a network policy allows only one of the two, or only one direction, the cluster works
// only in part.
package reachability

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/gossip/membership"
)

const (
	// silence is the shortest time after which a path counts as closed.
	//
	// Each member probes one other member every second, in turn, and each probe is answered. So each
	// other member is heard at least once in as many seconds as there are members. A path counts as
	// closed after three times that and silence on top.
	silence = 10 * time.Second

	mostKept = 8192 // the most addresses that a Book keeps for each protocol
)

// Fault is a path that does not work.
type Fault = membership.Unreachable

// Peer is a live member.
type Peer struct {
	Name string
	Addr netip.AddrPort
}

// Book records which packets and connections have succeeded or failed. The zero Book is ready for
// use. A Book is safe for concurrent use.
type Book struct {
	mu       sync.Mutex
	heard    map[netip.AddrPort]time.Duration // when a packet last came from each address
	known    map[netip.AddrPort]time.Duration // since when there has been a live member at each address
	failed   map[netip.AddrPort]failure       // addresses to which no connection has succeeded since one failed
	answered map[string]time.Duration         // when each member, by name, last answered a probe by UDP
	unprobed map[string]span                  // members, by name, that did not answer a probe by UDP but did by TCP
	asked    time.Duration                    // when Faults was last called
	narrow   *Fault                           // see Narrow
}

// span says when something was first and last noticed.
type span struct{ first, last time.Duration }

// until returns the span up to now. It begins now, unless it was noticed before.
func (s span) until(now time.Duration, before bool) span {
	if !before {
		return span{now, now}
	}
	return span{s.first, now}
}

// failure is a span of connections that have failed.
type failure struct {
	span
	why string
}

// Heard notes that a packet has arrived.
//
// A packet does not say which member has sent it. With address translation, or if a host has several
// addresses, it comes from another address than the one at which the member is reached. So silence
// means nothing as long as the member answers probes; see Answered.
func (b *Book) Heard(now time.Duration, from netip.AddrPort) {
	b.mu.Lock()
	defer b.mu.Unlock()
	keep(&b.heard, from, now)
}

// Has reports whether a packet has come from the address of a live member.
func (b *Book) Has(from netip.AddrPort) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, ok := b.heard[from]
	return ok
}

// Dialled notes that a connection was opened, or why that failed.
func (b *Book) Dialled(now time.Duration, to netip.AddrPort, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		delete(b.failed, to)
		return
	}
	f, before := b.failed[to]
	keep(&b.failed, to, failure{f.until(now, before), err.Error()})
}

// Answered notes that a member has answered a probe by UDP. So packets arrive in both directions,
// whatever their addresses are.
func (b *Book) Answered(now time.Duration, member string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	keep(&b.answered, member, now)
	delete(b.unprobed, member)
}

// Unprobed notes that a member answered a probe by TCP after it had not answered by UDP.
func (b *Book) Unprobed(now time.Duration, member string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, before := b.unprobed[member]
	keep(&b.unprobed, member, s.until(now, before))
}

// Narrow notes a path on which only small datagrams arrive, or with nil that there is none. One is enough: mostly all paths of a host
// lead through the same tunnel.
func (b *Book) Narrow(f *Fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.narrow = f
}

// Faults returns the paths to and from the given members that do not work, sorted by protocol and
// name. It forgets what is known about other members.
//
// A single failed connection says little, since the member may not have listened yet. Faults then
// returns its address as one to try again. It does the same for a path that has failed for long: members
// connect to each other so seldom that it could otherwise count as closed for hours after it was opened.
func (b *Book) Faults(now time.Duration, live []Peer) (faults []Fault, again netip.AddrPort) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.known == nil {
		b.known = map[netip.AddrPort]time.Duration{}
	}
	if now-b.asked > silence { // this process has stood still, and hears everybody anew
		clear(b.known)
	}
	b.asked = now
	patience := silence + 3*time.Duration(len(live)+1)*time.Second
	addrs, names := map[netip.AddrPort]bool{}, map[string]bool{}
	tried := now // when again was last tried
	for _, p := range live {
		addrs[p.Addr], names[p.Name] = true, true
		f := Fault{Member: p.Name, Addr: p.Addr.String()}
		if _, ok := b.known[p.Addr]; !ok {
			b.known[p.Addr] = now
		}
		x, failed := b.failed[p.Addr]
		since := x.first // the member may just have died
		if failed && x.last-x.first >= silence {
			f.Protocol, f.Error = "tcp", x.why
			faults = append(faults, f)
			f.Error, since = "", x.last
		}
		if failed && now-since >= silence && x.last < tried {
			again, tried = p.Addr, x.last
		}
		f.Protocol = "udp"
		u := b.unprobed[p.Name]
		if now-u.last > patience { // since then it has answered by UDP
			delete(b.unprobed, p.Name)
		}
		last := b.known[p.Addr]
		if at, ok := b.heard[p.Addr]; ok {
			last = max(last, at)
		}
		if at, ok := b.answered[p.Name]; ok {
			last = max(last, at)
		}
		switch {
		case now-last > patience:
			f.Inbound = true
			faults = append(faults, f)
		case now-u.last <= patience && u.last-u.first >= silence && b.heard[p.Addr] > u.first:
			// A single lost probe may be chance. And unless the member was heard meanwhile, the probes may
			// well arrive there, and only the answers get lost on their way here.
			faults = append(faults, f)
		}
	}
	if b.narrow != nil && names[b.narrow.Member] {
		faults = append(faults, *b.narrow)
	}
	forget(b.known, addrs)
	forget(b.heard, addrs)
	forget(b.failed, addrs)
	forget(b.answered, names)
	forget(b.unprobed, names)
	slices.SortFunc(faults, func(a, b Fault) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Member, b.Member))
	})
	return faults, again
}

// keep puts a value into a map, which may be nil, unless that takes a further one of mostKept places.
func keep[K comparable, V any](m *map[K]V, key K, v V) {
	if *m == nil {
		*m = map[K]V{}
	}
	if _, ok := (*m)[key]; ok || len(*m) < mostKept {
		(*m)[key] = v
	}
}

func forget[K comparable, V any](m map[K]V, live map[K]bool) {
	maps.DeleteFunc(m, func(key K, _ V) bool { return !live[key] })
}
