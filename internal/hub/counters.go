package hub

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/coord"
)

// A healthy call costs four atomic additions. A count and its latency share one word, so that
// one addition updates both: the upper 24 bits hold the count, the lower 40 the microseconds.
// The reader takes differences of the whole word each tick. These stay exact however often
// either part wraps, as long as one tick has fewer than 2^24 successes and 2^40 microseconds.
const okShift = 40

func okWord(latency time.Duration) uint64 {
	us := max(latency.Microseconds(), 0)
	return 1<<okShift + uint64(min(us, 1<<36))
}

type totalsShard struct {
	demand, ok, failSlow, failFast, retries, retriesOK atomic.Uint64
	need, strained                                     atomic.Uint64 // 64 bytes in total: one cache line per shard
}

type taggedShard struct {
	sent, neutral, ok, failSlow, failFast atomic.Uint64
	_                                     [24]byte
}

// shards is a power of two and at least GOMAXPROCS, up to 64. Calls on different processors
// then mostly write to different cache lines.
var shards = func() int {
	n := 1
	for n < runtime.GOMAXPROCS(0) && n < 64 {
		n *= 2
	}
	return n
}()

var shardMask = uint32(shards - 1)

type tagged struct {
	shard []taggedShard
	okAcc okAccumulator
}

func newTagged() *tagged { return &tagged{shard: make([]taggedShard, shards)} }

// countsOf returns the counters of the attempts that are sent under published advice.
func (e *Endpoint) countsOf(a *coord.Advice) *tagged {
	if a.Counts == nil {
		return e.first
	}
	return a.Counts.(*tagged)
}

// okAccumulator turns the packed words of one set of shards into wider counts. Only the reader
// uses it, under the endpoint's lock.
type okAccumulator struct {
	last      uint64
	count, us uint64
}

func (a *okAccumulator) advance(word uint64) (count uint64, latency time.Duration) {
	d := word - a.last
	a.last = word
	a.count += d >> okShift
	a.us = (a.us + d&(1<<okShift-1)) & (coord.LatencyWrap - 1)
	return a.count, time.Duration(a.us) * time.Microsecond
}

// attempts returns the number of attempts sent, whatever their outcome.
func (t *tagged) attempts() (n uint64) {
	for i := range t.shard {
		n += t.shard[i].sent.Load()
	}
	return n
}

func (t *tagged) read() (c coord.TagCounts) {
	var ok uint64
	// Outcomes are read before sends. An attempt that is sent or ends in between then counts as
	// unresolved, and never as an outcome without a send.
	for i := range t.shard {
		s := &t.shard[i]
		ok += s.ok.Load()
		c.FailSlow += s.failSlow.Load()
		c.FailFast += s.failFast.Load()
	}
	c.OK, c.OKLatency = t.okAcc.advance(ok)
	var neutral uint64
	for i := range t.shard {
		neutral += t.shard[i].neutral.Load()
	}
	for i := range t.shard {
		c.Sent += t.shard[i].sent.Load()
	}
	c.Sent -= min(neutral, c.Sent)
	return c
}
