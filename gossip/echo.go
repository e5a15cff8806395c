package gossip

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

const (
	echoTimeout        = 500 * time.Millisecond
	dialTimeout        = time.Second
	maxEchoesPerSecond = 20 // Echo requests that a member responds to
)

// echoes matches responses from other members with this member's requests. See wire.Echo.
type echoes struct {
	mu      sync.Mutex
	waiting map[uint64]chan *wire.Echo // by nonce; each has a buffer of one
}

// expect returns a channel that receives the response with the given nonce.
func (e *echoes) expect(nonce uint64) <-chan *wire.Echo {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.waiting == nil {
		e.waiting = map[uint64]chan *wire.Echo{}
	}
	response := make(chan *wire.Echo, 1)
	e.waiting[nonce] = response
	return response
}

// resolve completes the request with the given nonce, if it is pending. response may be nil.
func (e *echoes) resolve(nonce uint64, response *wire.Echo) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if to := e.waiting[nonce]; to != nil {
		delete(e.waiting, nonce)
		to <- response
	}
}

// echoOverhead returns how many bytes a datagram has in addition to those of an Echo.
func (c *cluster) echoOverhead() int {
	overhead := 1 + 2 + len(c.cfg.Cluster) // memberlist's type and label
	if len(c.cfg.Keys) > 0 {
		overhead += 29
	}
	return overhead
}

// echoResponse is a member's response to an Echo request.
type echoResponse struct {
	*wire.Echo
	ahead time.Duration // the member's clock minus this host's
}

// echo sends a request to a member in a datagram of the given size. It returns nil if no response
// arrives in time.
func (c *cluster) echo(ctx context.Context, m diagnostics.Member, request wire.Echo, bytes int) *echoResponse {
	e := &request
	e.Member = c.name
	e.Nonce = random.Uint64()
	e.Clock = time.Now()
	data, err := wire.AppendEcho(nil, e, bytes-c.echoOverhead())
	if err != nil {
		return nil
	}
	pending := c.echoes.expect(e.Nonce)
	defer c.echoes.resolve(e.Nonce, nil)
	if c.send(memberlist.Address{Addr: m.Addr, Name: m.Name}, data) != nil {
		return nil
	}
	wait := echoTimeout
	if e.Connect == wire.ConnectWanted {
		wait += dialTimeout
	}
	if e.To != "" {
		wait += probeTries * echoTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	select {
	case a := <-pending:
		now := time.Now()
		// The member read its clock half a round trip ago.
		return &echoResponse{a, a.Clock.Sub(now.Add(-now.Sub(e.Clock) / 2))}
	case <-ctx.Done():
		return nil
	}
}

// handleEcho responds to another member's Echo request, or delivers the response to one of this
// member's. A response has the same size as its request.
func (d *driver) handleEcho(e *wire.Echo, bytes int) {
	if e.Response {
		d.c.echoes.resolve(e.Nonce, e)
		return
	}
	addr, ok := d.addrs[e.Member]
	if !ok {
		return
	}
	if !d.echoes.Allow() {
		return
	}
	response := &wire.Echo{Response: true, Member: d.c.name, Nonce: e.Nonce, Clock: time.Now(), First: min(e.First, d.used.Len()), Total: d.used.Len()}
	for _, s := range d.used.All()[response.First:] {
		response.Policies = append(response.Policies, wire.PolicyOf{Service: s.name, PolicyHashes: s.svc.Policy().Hashes()})
	}
	reply := func() {
		if data, err := wire.AppendEcho(nil, response, bytes); err == nil {
			_ = d.c.send(memberlist.Address{Addr: addr, Name: e.Member}, data)
		}
	}
	if e.Connect != wire.ConnectWanted {
		reply()
		return
	}
	to := diagnostics.Member{Name: e.Member, Addr: addr}
	if e.To != "" {
		to = diagnostics.Member{Name: e.To, Addr: d.addrs[e.To]}
		if to.Addr == "" {
			reply()
			return
		}
	}
	d.c.background.Go(func() { // Close waits for background only after the driver has ended
		switch {
		case d.c.connect(to) != nil:
			response.Connect = wire.ConnectFailed
		case e.To != "" && d.c.ping(to) != nil:
			response.Connect = wire.ProbeFailed
		default:
			response.Connect = wire.ConnectDone
		}
		reply()
	})
}
