package gossip

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

const (
	echoTimeout = 500 * time.Millisecond
	dialTimeout = time.Second
	echoesMost  = 20 // how many a member answers in a second
)

// echoes matches the answers of other members with the questions of this one. See wire.Echo.
type echoes struct {
	mu      sync.Mutex
	waiting map[uint64]chan *wire.Echo // by nonce; each has room for the answer
}

// expect returns a channel that gets the answer with the given nonce.
func (e *echoes) expect(nonce uint64) <-chan *wire.Echo {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.waiting == nil {
		e.waiting = map[uint64]chan *wire.Echo{}
	}
	answer := make(chan *wire.Echo, 1)
	e.waiting[nonce] = answer
	return answer
}

// heard passes on an answer, which may be nil, to whoever expects it.
func (e *echoes) heard(nonce uint64, answer *wire.Echo) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if to := e.waiting[nonce]; to != nil {
		delete(e.waiting, nonce)
		to <- answer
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

// answer is what a member has said about itself.
type answer struct {
	*wire.Echo
	ahead time.Duration // its clock, less that of this host
}

// echo sends a question to a member in a datagram of so many bytes. It returns nil if no answer comes
// in time.
func (c *cluster) echo(ctx context.Context, m Member, question wire.Echo, bytes int) *answer {
	e := &question
	e.Member, e.Nonce, e.Clock = c.name, rand.Uint64(), time.Now()
	data, err := wire.AppendEcho(nil, e, bytes-c.echoOverhead())
	if err != nil {
		return nil
	}
	heard := c.echoes.expect(e.Nonce)
	defer c.echoes.heard(e.Nonce, nil)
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
	case a := <-heard:
		now := time.Now()
		return &answer{a, a.Clock.Sub(now.Add(-now.Sub(e.Clock) / 2))} // it read its clock half a round trip ago
	case <-ctx.Done():
		return nil
	}
}

// echoed answers an Echo of another member, or passes on its answer to one of this member. The
// answer has as many bytes as the question.
func (d *driver) echoed(e *wire.Echo, bytes int) {
	if e.Response {
		d.c.echoes.heard(e.Nonce, e)
		return
	}
	addr, ok := d.addrs[e.Member]
	if !ok || !d.echoes.Allow() {
		return
	}
	answer := &wire.Echo{Response: true, Member: d.c.name, Nonce: e.Nonce, Clock: time.Now(), First: min(e.First, d.used.Len()), Total: d.used.Len()}
	for _, s := range d.used.All()[answer.First:] {
		answer.Policies = append(answer.Policies, wire.PolicyOf{Service: s.name, PolicyHashes: s.svc.Policy().Hashes()})
	}
	reply := func() {
		if data, err := wire.AppendEcho(nil, answer, bytes); err == nil {
			_ = d.c.send(memberlist.Address{Addr: addr, Name: e.Member}, data)
		}
	}
	if e.Connect != wire.ConnectWanted {
		reply()
		return
	}
	to := Member{Name: e.Member, Addr: addr}
	if e.To != "" {
		if to = (Member{Name: e.To, Addr: d.addrs[e.To]}); to.Addr == "" {
			reply()
			return
		}
	}
	d.c.background.Go(func() { // Close waits for background only after the driver has ended
		switch {
		case d.c.connect(to) != nil:
			answer.Connect = wire.ConnectFailed
		case e.To != "" && d.c.ping(to) != nil:
			answer.Connect = wire.ProbeFailed
		default:
			answer.Connect = wire.ConnectDone
		}
		reply()
	})
}
