package nettest

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
)

var errRefused = errors.New("dial: connection refused")

// Virtual connects the members whose transports its method Open has opened, with some latency and
// loss. All goroutines of its bubble may call its methods concurrently.
type Virtual struct {
	loss    float64
	mu      sync.Mutex
	rng     *rand.Rand
	ports   map[string]*port
	side    map[string]int    // by address; members on different sides cannot reach each other
	mtu     map[string]int    // by address: the largest packet, in bytes, that passes to or from it
	seen    map[string]string // by address: the translated source address of its packets
	refuses map[string]bool   // by address
	cut     map[[2]string]bool
	asleep  map[string]chan struct{} // by address; closed when the member wakes

	largest int // bytes of a packet
}

// NewVirtual returns a network that loses a hundredth of the packets.
func NewVirtual(seed uint64) *Virtual {
	return &Virtual{loss: .01, rng: rand.New(rand.NewPCG(seed, 1)), ports: map[string]*port{}, side: map[string]int{}, mtu: map[string]int{}, seen: map[string]string{}, refuses: map[string]bool{}, cut: map[[2]string]bool{}, asleep: map[string]chan struct{}{}}
}

var _ network.Opener = (*Virtual)(nil).Open

// Open is a network.Opener. It does not accept port 0, since it does not look for a free port.
func (n *Virtual) Open(host string, number int, _ *log.Logger) (memberlist.Transport, int, error) {
	addr := net.JoinHostPort(host, strconv.Itoa(number))
	n.mu.Lock()
	defer n.mu.Unlock()
	if number == 0 {
		return nil, 0, fmt.Errorf("virtual network: cannot listen on %s: choose a port", addr)
	}
	if n.ports[addr] != nil {
		return nil, 0, fmt.Errorf("virtual network: cannot listen on %s: address already in use", addr)
	}
	p := &port{net: n, addr: addr, packets: make(chan *memberlist.Packet, 1024), streams: make(chan net.Conn, 64), closed: make(chan struct{})}
	n.ports[addr] = p
	return p, number, nil
}

// Split cuts the members at the given addresses off from all others. Call it without addresses to
// heal the network.
func (n *Virtual) Split(addrs ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.side)
	for _, a := range addrs {
		n.side[a] = 1
	}
}

// Cut breaks the path between two addresses, in both directions.
func (n *Virtual) Cut(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[[2]string{a, b}], n.cut[[2]string{b, a}] = true, true
}

// Sleep simulates the suspension of the host at an address, until Wake: all packets to and from it
// are lost, and connections to it fail. Connections that it opens block, so that it notices none of
// this.
func (n *Virtual) Sleep(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.asleep[addr] = make(chan struct{})
}

// Wake ends Sleep.
func (n *Virtual) Wake(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.asleep[addr])
	delete(n.asleep, addr)
}

// Narrow drops all packets to and from an address that are larger than most bytes, like a tunnel
// with a small MTU.
func (n *Virtual) Narrow(addr string, most int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mtu[addr] = most
}

// Translate changes the source address of packets from addr to seen, like NAT.
func (n *Virtual) Translate(addr, seen string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.seen[addr] = seen
}

// Refuse makes all connections to an address fail from now on. Packets still arrive there.
func (n *Virtual) Refuse(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refuses[addr] = true
}

// source returns a packet's apparent source address, and whether it is too large for its path.
func (n *Virtual) source(from, to string, bytes int) (seen string, large bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.largest = max(n.largest, bytes)
	for _, end := range []string{from, to} {
		if most, ok := n.mtu[end]; ok && bytes > most {
			large = true
		}
	}
	return cmp.Or(n.seen[from], from), large
}

// Largest returns the size of the largest packet that was sent, in bytes.
func (n *Virtual) Largest() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.largest
}

// route returns the receiving port (nil if it is unreachable), the latency, and whether a packet is
// lost.
func (n *Virtual) route(from, to string) (p *port, latency time.Duration, lost bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p = n.ports[to]
	if p == nil { // A member may listen on all interfaces.
		_, number, _ := net.SplitHostPort(to)
		p = n.ports["0.0.0.0:"+number]
	}
	if p == nil || n.side[from] != n.side[to] || n.cut[[2]string{from, to}] || n.asleep[from] != nil || n.asleep[to] != nil {
		return nil, 0, true
	}
	return p, 200*time.Microsecond + time.Duration(n.rng.Int64N(int64(2*time.Millisecond))), n.rng.Float64() < n.loss
}

// port is the transport of one member.
type port struct {
	net     *Virtual
	addr    string
	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func (p *port) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	return net.ParseIP(ip).To4(), port, nil
}

func (p *port) PacketCh() <-chan *memberlist.Packet { return p.packets }
func (p *port) StreamCh() <-chan net.Conn           { return p.streams }

func (p *port) WriteTo(b []byte, addr string) (time.Time, error) {
	seen, large := p.net.source(p.addr, addr, len(b))
	to, latency, lost := p.net.route(p.addr, addr)
	if lost || large {
		return time.Now(), nil
	}
	from, _ := net.ResolveUDPAddr("udp", seen)
	packet := &memberlist.Packet{Buf: slices.Clone(b), From: from}
	time.AfterFunc(latency, func() {
		packet.Timestamp = time.Now()
		select {
		case <-to.closed:
		case to.packets <- packet:
		default:
		}
	})
	return time.Now(), nil
}

func (p *port) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	p.net.mu.Lock()
	asleep := p.net.asleep[p.addr]
	p.net.mu.Unlock()
	if asleep != nil {
		<-asleep
	}
	to, latency, _ := p.net.route(p.addr, addr)
	p.net.mu.Lock()
	refused := p.net.refuses[addr]
	p.net.mu.Unlock()
	if refused {
		return nil, errRefused
	}
	if to == nil {
		time.Sleep(timeout)
		return nil, errors.New("dial: timeout")
	}
	time.Sleep(latency)
	return to.connect()
}

// connect opens a connection to p.
func (p *port) connect() (net.Conn, error) {
	here, there := net.Pipe()
	select {
	case <-p.closed:
	case p.streams <- there:
		return here, nil
	default:
	}
	_ = here.Close()
	_ = there.Close()
	return nil, errRefused
}

func (p *port) Shutdown() error {
	p.once.Do(func() {
		p.net.mu.Lock()
		delete(p.net.ports, p.addr)
		p.net.mu.Unlock()
		close(p.closed)
	})
	return nil
}
