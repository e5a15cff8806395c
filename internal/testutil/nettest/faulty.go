package nettest

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
)

// Faulty connects the members whose transports its method Open has opened. All methods are safe
// for concurrent use.
type Faulty struct {
	mu        sync.Mutex
	rng       *rand.Rand
	loss      float64
	duplicate float64
	from, to  time.Duration
	side      map[int]int // by port; a port that is not here is on side 0
}

// NewFaulty returns a network without faults. The seed determines which packets later faults
// affect.
func NewFaulty(seed uint64) *Faulty {
	return &Faulty{rng: rand.New(rand.NewPCG(seed, 1)), side: map[int]int{}}
}

var _ network.Opener = (*Faulty)(nil).Open

// Open is a network.Opener.
func (n *Faulty) Open(host string, port int, logger *log.Logger) (memberlist.Transport, int, error) {
	inner, port, err := network.Sockets(host, port, logger)
	if err != nil {
		return nil, 0, err
	}
	return &faultyTransport{NodeAwareTransport: inner.(memberlist.NodeAwareTransport), net: n, port: port}, port, nil
}

// Lose makes the network lose a share of the packets from now on. Streams lose nothing, since TCP
// sends lost data again.
func (n *Faulty) Lose(share float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = share
}

// Repeat makes the network send a share of the packets twice from now on.
func (n *Faulty) Repeat(share float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.duplicate = share
}

// Delay makes the network delay packets and the opening of streams from now on. Each delay is
// random between from and to, so that packets overtake each other.
func (n *Faulty) Delay(from, to time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.from, n.to = from, to
}

// Split cuts the members that listen on the given ports off from all others. From now on everything
// sent between the sides is lost, except on streams that are already open. Call Split without ports
// to heal the network.
func (n *Faulty) Split(ports ...int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.side)
	for _, p := range ports {
		n.side[p] = 1
	}
}

// cut reports whether two members are on different sides of a split.
func (n *Faulty) cut(a, b int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.side[a] != n.side[b]
}

// drawPath draws the delay of a packet or a new stream, and whether it is lost.
func (n *Faulty) drawPath() (late time.Duration, lost bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	lost = n.loss > 0 && n.rng.Float64() < n.loss
	return n.delay(), lost
}

// repeated draws whether to send a packet twice.
func (n *Faulty) repeated() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.duplicate > 0 && n.rng.Float64() < n.duplicate
}

func (n *Faulty) delay() time.Duration {
	if n.to <= n.from {
		return n.from
	}
	return n.from + time.Duration(n.rng.Int64N(int64(n.to-n.from)))
}

// faultyTransport is the transport of one member.
type faultyTransport struct {
	memberlist.NodeAwareTransport
	net  *Faulty
	port int
}

func (t *faultyTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress returns no error for a packet that the network loses, like UDP.
func (t *faultyTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	port, err := portOf(a.Addr)
	if err != nil {
		return time.Time{}, err
	}
	if t.net.repeated() { // each of the two may be lost or delayed
		if _, err := t.send(b, a, port); err != nil {
			return time.Time{}, err
		}
	}
	return t.send(b, a, port)
}

func (t *faultyTransport) send(b []byte, a memberlist.Address, port int) (time.Time, error) {
	late, lost := t.net.drawPath()
	if lost || t.net.cut(t.port, port) {
		return time.Now(), nil
	}
	if late == 0 {
		return t.NodeAwareTransport.WriteToAddress(b, a)
	}
	b = slices.Clone(b)
	time.AfterFunc(late, func() {
		if !t.net.cut(t.port, port) {
			_, _ = t.NodeAwareTransport.WriteToAddress(b, a) // the transport may be closed by now
		}
	})
	return time.Now(), nil
}

func (t *faultyTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

var errCut = errors.New("the network is split")

// DialAddressTimeout fails at once if the other member is on the other side of a split. If it
// waited for the timeout, it would delay the Close of a member.
func (t *faultyTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	port, err := portOf(a.Addr)
	if err != nil {
		return nil, err
	}
	late, _ := t.net.drawPath()
	time.Sleep(late)
	if t.net.cut(t.port, port) {
		return nil, fmt.Errorf("dial %s: %w", a.Addr, errCut)
	}
	return t.NodeAwareTransport.DialAddressTimeout(a, timeout)
}

func portOf(addr string) (int, error) {
	a, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return 0, err
	}
	return a.Port, nil
}
