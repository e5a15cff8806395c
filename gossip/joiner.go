package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/keychain"
	"github.com/murmuration-go/murmuration/gossip/internal/memberlistlog"
)

const (
	seedTimeout = time.Second             // how long a round waits for a seed
	firstLookup = time.Second             // how long the first round waits for look-ups; it doubles up to lookupTimeout
	firstPause  = 100 * time.Millisecond  // between the first two rounds; it doubles after each round,
	joinPause   = 300 * time.Millisecond  // up to this while Join may be waiting and nobody is found,
	alonePause  = 2500 * time.Millisecond // up to this later while nobody is found, and else up to the interval
)

// joiner looks for other members. It keeps looking, because a split that lasts for over a minute
// does not heal by itself.
type joiner struct {
	until    time.Time // Join may be waiting until then
	seeds    []seed
	resolver resolver
	interval time.Duration
	own      func() func(netip.AddrPort) bool        // returns a function that reports whether an address leads to this member
	choose   func(context.Context, []netip.AddrPort) // is told of each round's addresses, own ones included; nil: nobody asks
	known    func(netip.AddrPort) bool               // reports whether a live member has this address
	alone    func() bool
	four     func() bool // reports whether others reach this member by IPv4
	keys     *keychain.Keychain
	join     func(netip.AddrPort) error
	after    func(round)    // called after every round
	joins    sync.WaitGroup // attempts to join that are in progress
}

// errOwn is the answer of this member itself, to which a seed may lead by an address that no interface
// has: that of a load balancer in front of all members, or one that only this host knows for its own name.
var errOwn = errors.New("this member has answered itself")

// round is the result of one round of joining.
type round struct {
	seeds []Seed
	tried int   // addresses that were asked and do not lead to this member
	err   error // the last error, if nobody answered
}

// run makes rounds until ctx ends. The first rounds follow each other closely even if somebody has
// answered. When a fleet starts, some members do not listen yet, and the others may have met in
// several separate groups.
func (j *joiner) run(ctx context.Context) {
	if len(j.seeds) == 0 {
		return
	}
	defer j.joins.Wait()
	met := false
	// Look-ups are short at first, because a resolver repeats a lost query only after 5 s. They get longer even
	// while Join is waiting, because the answer may come only after that.
	lookup := firstLookup
	for every := firstPause; ; every *= 2 {
		j.after(j.round(ctx, lookup))
		lookup = min(2*lookup, lookupTimeout)
		met = met || !j.alone()
		joining := time.Now().Before(j.until)
		switch {
		case j.interval < 0 && (met || !joining):
			return
		case met:
			every = min(every, j.interval)
		case joining:
			every = min(every, joinPause)
		default:
			every = min(every, alonePause)
		}
		if !pause(ctx, between(every/2, every*2)) {
			return
		}
	}
}

// round looks up the seeds, which may take as long as lookup, and joins a few of those that are not
// members yet, all at the same time. It ends when the first has answered. Others may still answer
// later.
func (j *joiner) round(ctx context.Context, lookup time.Duration) (r round) {
	brief, cancel := context.WithTimeout(ctx, lookup)
	defer cancel()
	var mu sync.Mutex
	var mine []netip.AddrPort
	own := j.own()
	addrs, status := resolveAll(brief, j.resolver, j.seeds, func(a netip.AddrPort) bool {
		if !own(a) {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		mine = append(mine, a)
		return true
	})
	r.seeds = status
	if j.choose != nil && len(addrs)+len(mine) > 0 {
		j.choose(ctx, slices.Concat(addrs, mine))
	}
	for _, s := range status {
		if s.Error != "" {
			r.err = errors.New(s.Error)
		}
	}
	if !j.alone() { // the addresses of the other family would lead to members that are known by one of this family
		addrs = ofFamily(addrs, j.four())
	}
	addrs = slices.DeleteFunc(addrs, j.known)
	rand.Shuffle(len(addrs), func(a, b int) { addrs[a], addrs[b] = addrs[b], addrs[a] })
	addrs = addrs[:min(len(addrs), seedsARound)]
	r.tried = len(addrs)
	defer func() { j.keys.Tried(j.alone()) }()
	for turn := 0; len(addrs) > 0 && (turn == 0 || j.alone()); turn++ {
		if j.alone() && !j.keys.Try(turn) {
			break
		}
		var own int
		addrs, own, r.err = j.ask(ctx, addrs, r.err)
		if r.tried -= own; r.err == nil {
			break
		}
	}
	return r
}

// ask joins members, all at the same time, until the first has answered. If none does, it returns
// those that may accept another key, and the last error, or last if there was none. Answers of this member
// itself do not count, except in own.
func (j *joiner) ask(ctx context.Context, addrs []netip.AddrPort, last error) (unread []netip.AddrPort, own int, _ error) {
	type answer struct {
		from netip.AddrPort
		err  error
	}
	answers := make(chan answer, len(addrs))
	for _, a := range addrs {
		j.joins.Go(func() { answers <- answer{a, j.join(a)} })
	}
	late := time.NewTimer(seedTimeout)
	defer late.Stop()
	for range addrs {
		select {
		case a := <-answers:
			if errors.Is(a.err, errOwn) {
				own++
				continue
			}
			if last = a.err; last == nil {
				return nil, own, nil
			}
			if memberlistlog.Classify(last.Error()) == memberlistlog.Key {
				unread = append(unread, a.from)
			}
		case <-late.C:
			return unread, own, cmp.Or(last, lateError(addrs[0]))
		case <-ctx.Done():
			return nil, own, last
		}
	}
	return unread, own, last
}

// lateError is the error of a seed that neither answers nor refuses the connection.
func lateError(seed netip.AddrPort) error {
	return fmt.Errorf("%v does not answer within %v", seed, seedTimeout)
}

func between(a, b time.Duration) time.Duration { return a + rand.N(max(b-a, 1)) }
