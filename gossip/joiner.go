package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/keychain"
	"github.com/murmuration-go/murmuration/gossip/internal/memberlistlog"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

const (
	seedTimeout        = time.Second // how long a round waits for a seed
	firstLookupTimeout = time.Second // for the first round's lookups; doubles up to lookupTimeout

	// The delay between rounds doubles after each round. Once a peer has been found, its cap is
	// Config.RejoinInterval.
	firstRoundDelay      = 100 * time.Millisecond  // after the first round
	joiningRoundDelay    = 300 * time.Millisecond  // cap without a peer, while Join may be waiting
	standaloneRoundDelay = 2500 * time.Millisecond // cap without a peer, after that
)

// joiner discovers peers through the seeds. It keeps running after the first success, because
// memberlist does not heal a partition that lasts for over a minute.
type joiner struct {
	until    time.Time // Join may be waiting until then
	seeds    []seed
	resolver resolver
	interval time.Duration
	// own returns a function that reports whether an address leads to this member.
	own func() func(netip.AddrPort) bool
	// choose, if not nil, receives each round's addresses, including this member's own.
	choose func(context.Context, []netip.AddrPort)
	known  func(netip.AddrPort) bool // reports whether a live member has this address
	alone  func() bool
	ipv4   func() bool // reports whether others reach this member by IPv4
	keys   *keychain.Keychain
	join   func(netip.AddrPort) error
	after  func(round)    // called after every round
	joins  sync.WaitGroup // attempts to join that are in progress

	contacted map[netip.AddrPort]bool // in the first pass through the seeds
	passed    bool                    // that pass is over
}

// errSelfJoin means that a seed led back to this member through an address that no interface has,
// such as that of a load balancer in front of all members, or one to which only this host resolves
// its own name.
var errSelfJoin = errors.New("the seed leads back to this member")

// round is the result of one round of joining.
type round struct {
	seeds   []diagnostics.Seed
	tried   int   // addresses contacted, excluding those that lead to this member
	untried int   // addresses that the first pass through the seeds has yet to contact
	err     error // the last error, if no seed responded
}

// run performs rounds until ctx ends. The first rounds follow each other closely even after a
// success: when a fleet starts, some members are not listening yet, and the rest may have formed
// several separate groups.
func (j *joiner) run(ctx context.Context) {
	if len(j.seeds) == 0 {
		return
	}
	defer j.joins.Wait()
	met := false
	// The lookup timeout is short at first, because a resolver repeats a lost query only after 5 s.
	// It grows even while Join is waiting, because a response may need that long.
	lookup := firstLookupTimeout
	for every := firstRoundDelay; ; every *= 2 {
		r := j.round(ctx, lookup)
		j.after(r)
		lookup = min(2*lookup, lookupTimeout)
		met = met || !j.alone()
		joining := time.Now().Before(j.until)
		switch {
		case !met && r.untried > 0:
			every = firstRoundDelay
		case j.interval < 0 && (met || !joining):
			return
		case met:
			every = min(every, j.interval)
		case joining:
			every = min(every, joiningRoundDelay)
		default:
			every = min(every, standaloneRoundDelay)
		}
		if !sleep(ctx, randomBetween(every/2, every*2)) {
			return
		}
	}
}

// round resolves the seeds within the timeout lookup, and concurrently joins a few that are not
// members yet. It returns at the first success; the other attempts continue in the background.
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
	if !j.alone() { // the other family's addresses would lead to known members
		addrs = ofFamily(addrs, j.ipv4())
	}
	addrs = slices.DeleteFunc(addrs, j.known)
	random.Shuffle(len(addrs), func(a, b int) { addrs[a], addrs[b] = addrs[b], addrs[a] })
	addrs, r.untried = j.pick(addrs)
	r.tried = len(addrs)
	defer func() { j.keys.Tried(j.alone()) }()
	for turn := 0; len(addrs) > 0 && (turn == 0 || j.alone()); turn++ {
		if j.alone() {
			hasKey := j.keys.Try(turn)
			if !hasKey {
				break
			}
		}
		var own int
		addrs, own, r.err = j.joinAny(ctx, addrs, r.err)
		r.tried -= own
		if r.err == nil {
			break
		}
	}
	return r
}

// pick returns the addresses for a round. A starting member contacts each address once before it
// repeats any, so that it can tell when it may be the first of its fleet.
func (j *joiner) pick(addrs []netip.AddrPort) (picked []netip.AddrPort, untried int) {
	addrs = slices.DeleteFunc(addrs, func(a netip.AddrPort) bool { return j.contacted[a] })
	picked = addrs[:min(len(addrs), seedsPerRound)]
	j.passed = j.passed || len(picked) == len(addrs) || !j.alone()
	if j.passed {
		j.contacted = nil
		return picked, 0
	}
	if j.contacted == nil {
		j.contacted = map[netip.AddrPort]bool{}
	}
	for _, a := range picked {
		j.contacted[a] = true
	}
	return picked, len(addrs) - len(picked)
}

// joinAny joins addrs concurrently, and returns at the first success. If all fail, it returns the
// addresses that may accept another key, and the last error, or last if there was none. Addresses
// that lead back to this member are only counted in own.
func (j *joiner) joinAny(ctx context.Context, addrs []netip.AddrPort, last error) (wrongKey []netip.AddrPort, own int, _ error) {
	type result struct {
		from netip.AddrPort
		err  error
	}
	results := make(chan result, len(addrs))
	for _, a := range addrs {
		j.joins.Go(func() { results <- result{a, j.join(a)} })
	}
	late := time.NewTimer(seedTimeout)
	defer late.Stop()
	for range addrs {
		select {
		case a := <-results:
			if errors.Is(a.err, errSelfJoin) {
				own++
				continue
			}
			last = a.err
			if last == nil {
				return nil, own, nil
			}
			if memberlistlog.Classify(last.Error()) == memberlistlog.Key {
				wrongKey = append(wrongKey, a.from)
			}
		case <-late.C:
			return wrongKey, own, cmp.Or(last, seedTimeoutError(addrs[0]))
		case <-ctx.Done():
			return nil, own, last
		}
	}
	return wrongKey, own, last
}

// seedTimeoutError is the error for a seed that neither responds nor refuses the connection.
func seedTimeoutError(seed netip.AddrPort) error {
	return fmt.Errorf("%v does not respond within %v", seed, seedTimeout)
}

func randomBetween(a, b time.Duration) time.Duration { return a + random.N(max(b-a, 1)) }
