package upstream

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

const (
	causePeriod = 10 * time.Second // how long a response counts for Causes
	maxCauses   = 16               // distinct cause chains tracked per endpoint
)

// causeCounter counts the cause chains in an endpoint's failed responses. A cause chain names the
// downstream dependency whose call failed; see package causechain.
type causeCounter struct {
	mu     sync.Mutex
	all    map[string]uint64 // cumulative, by encoded chain
	recent []causeBucket     // those of the last sharedOutageMemory, the newest last

	excused   atomic.Uint64            // see RecordDownstreamFailure
	throttled atomic.Uint64            // see RecordThrottled
	late      atomic.Uint64            // see RecordLateCall
	announced atomic.Pointer[[]string] // see SetAnnouncedChain
}

// causeBucket counts the responses that carried one cause chain within one second.
type causeBucket struct {
	chain string
	at    time.Duration
	count uint64
}

// causeCounts returns the endpoint's causeCounter, or nil if nothing has been recorded.
func (e *Endpoint) causeCounts() *causeCounter {
	if e == nil {
		return nil
	}
	return e.causes.Load()
}

// RecordCause counts a failed response that carried the encoded cause chain. It ignores an empty
// chain.
func (e *Endpoint) RecordCause(now time.Duration, chain string) {
	if e == nil || chain == "" {
		return
	}
	n := syncutil.LoadOrInit(&e.causes)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.all[chain] == 0 && len(n.all) >= maxCauses { // bounds memory if an endpoint invents names
		return
	}
	if n.all == nil {
		n.all = map[string]uint64{}
	}
	n.all[chain]++
	for i := range slices.Backward(n.recent) {
		if s := &n.recent[i]; s.chain == chain && s.at <= now && now-s.at < time.Second {
			s.count++
			return
		}
	}
	n.recent = append(slices.DeleteFunc(n.recent, func(s causeBucket) bool { return now-s.at >= sharedOutageMemory }), causeBucket{chain, now, 1})
}

// namedWithin returns the services that responses have named in the given period, which must not exceed
// sharedOutageMemory.
func (e *Endpoint) namedWithin(now, period time.Duration) (services []string) {
	n := e.causeCounts()
	if n == nil {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.recent {
		if now-s.at < period {
			services = append(services, causechain.Services(s.chain)...)
		}
	}
	slices.Sort(services)
	return slices.Compact(services)
}

// RecordDownstreamFailure counts a failed response that was caused by a downstream dependency and
// not by the endpoint itself.
func (e *Endpoint) RecordDownstreamFailure(now time.Duration) {
	if e != nil {
		e.limiter.RecordDownstreamFailure(now)
		syncutil.LoadOrInit(&e.causes).excused.Add(1)
	}
}

// DownstreamFailures returns the number of calls of RecordDownstreamFailure.
func (e *Endpoint) DownstreamFailures() uint64 {
	if n := e.causeCounts(); n != nil {
		return n.excused.Load()
	}
	return 0
}

// RecordThrottled counts a response such as 429, which refuses a request but does not count as a failure
// of the endpoint.
func (e *Endpoint) RecordThrottled() {
	if e != nil {
		syncutil.LoadOrInit(&e.causes).throttled.Add(1)
	}
}

func (e *Endpoint) throttledResponses() uint64 {
	if n := e.causeCounts(); n != nil {
		return n.throttled.Load()
	}
	return 0
}

// RecordLateCall counts a call that has run out of time at the endpoint although it had enough, and whose
// attempt does not count as a timeout because the usual latency has risen too.
func (e *Endpoint) RecordLateCall() {
	if e != nil {
		syncutil.LoadOrInit(&e.causes).late.Add(1)
	}
}

// LateCalls returns how many late calls were recorded.
func (e *Endpoint) LateCalls() uint64 {
	if n := e.causeCounts(); n != nil {
		return n.late.Load()
	}
	return 0
}

// SetAnnouncedChain records the cause chain that the endpoint's own process publishes by gossip. It is
// nil if that publishes none.
func (e *Endpoint) SetAnnouncedChain(chain []string) {
	if slices.Equal(chain, e.announcedChain()) {
		return
	}
	own := chain // Only this copy escapes.
	syncutil.LoadOrInit(&e.causes).announced.Store(&own)
}

func (e *Endpoint) announcedChain() []string {
	n := e.causeCounts()
	if n == nil {
		return nil
	}
	if chain := n.announced.Load(); chain != nil {
		return *chain
	}
	return nil
}

// Causes returns the cause chains in the failed responses of the last ten seconds, the most
// frequent first.
func (e *Endpoint) Causes(now time.Duration) []inspect.Blame {
	n := e.causeCounts()
	if n == nil {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.recent) == 0 {
		return nil
	}
	sums := map[string]uint64{}
	for _, s := range n.recent {
		if now-s.at < causePeriod {
			sums[s.chain] += s.count
		}
	}
	return topCauses(sums)
}

// CausesSince is like Causes for all responses since an earlier call, which returned was. Pass nil
// in the first call.
func (e *Endpoint) CausesSince(was map[string]uint64) (now map[string]uint64, since []inspect.Blame) {
	n := e.causeCounts()
	if n == nil {
		return nil, nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.all) == 0 {
		return nil, nil
	}
	now = make(map[string]uint64, len(n.all))
	sums := map[string]uint64{}
	for chain, counts := range n.all {
		now[chain] = counts
		if counts > was[chain] {
			sums[chain] = counts - was[chain]
		}
	}
	return now, topCauses(sums)
}

// topCauses returns the most frequent chains, at most model.MaxBlames, and removes them from
// counts.
func topCauses(counts map[string]uint64) (all []inspect.Blame) {
	for len(counts) > 0 && len(all) < model.MaxBlames {
		most := ""
		for chain, n := range counts {
			ranksHigher := n > counts[most] || n == counts[most] && chain < most
			if most == "" || ranksHigher {
				most = chain
			}
		}
		all = append(all, inspect.Blame{Services: causechain.Services(most), Responses: counts[most]})
		delete(counts, most)
	}
	return all
}
