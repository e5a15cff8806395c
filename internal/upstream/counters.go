package upstream

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// A healthy call costs two atomic additions here, one when it is sent and one when it ends, because numbers that grow together
// share a word. The reader empties the words, so they need only hold what one tick brings: fewer than 2^24 successes and 2^40
// microseconds.
const (
	wantedShift = 32 // first attempts that were wanted are above, attempts that were sent below
	okShift     = 40 // successes are above, their microseconds below
)

func okWord(latency time.Duration) uint64 {
	us := max(latency.Microseconds(), 0)
	return 1<<okShift + uint64(min(us, 1<<36))
}

// counters count the attempts that are sent under one tag, until the endpoint collects the numbers. They fill a cache line.
//
// When the tag changes they are retired, and collected once more. Whoever adds to them after that sees that they are retired, and
// collects them itself. So no count is lost, and none belongs to a tag under which its attempt was not sent.
type counters struct {
	calls, ok, failSlow, failFast, neutral, strained atomic.Uint64

	retired atomic.Bool
	shards  atomic.Pointer[[]counters] // count in place of these once the endpoint has turned out to be busy
}

// busy is from how many attempts between two readings processors may get in each other's way.
const busy = 1000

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

// countsOf returns the counters of the attempts that are sent under published advice.
func (e *Endpoint) countsOf(a *model.Advice) *counters {
	if a.Counts == nil {
		return e.first
	}
	return a.Counts.(*counters)
}

// shard returns where an attempt is counted from its beginning to its end.
func (c *counters) shard(spread uint32) *counters {
	if all := c.shards.Load(); all != nil {
		return &(*all)[spread&shardMask]
	}
	return c
}

// sums are what an endpoint has collected under all tags.
type sums struct {
	attempts                  model.TagCounts
	wanted, neutral, strained uint64
}

// collect empties counters and their shards into the sums and into tag, and may retire them. The caller must hold mu.
func (e *Endpoint) collect(c *counters, tag *model.TagCounts, retire bool) {
	if retire {
		c.retired.Store(true)
	}
	// Outcomes are read before sends. An attempt that is sent or ends in between then counts as
	// unresolved, and never as an outcome without a send.
	ok, slow, fast, neutral := c.ok.Swap(0), c.failSlow.Swap(0), c.failFast.Swap(0), c.neutral.Swap(0)
	calls := c.calls.Swap(0)
	sent := calls & (1<<wantedShift - 1)
	for _, n := range [...]*model.TagCounts{&e.sums.attempts, tag} {
		n.Sent, n.OK, n.FailSlow, n.FailFast = n.Sent+sent-neutral, n.OK+ok>>okShift, n.FailSlow+slow, n.FailFast+fast
		n.OKLatency = (n.OKLatency + time.Duration(ok&(1<<okShift-1))*time.Microsecond) % (model.LatencyWrap * time.Microsecond)
	}
	e.sums.wanted += calls >> wantedShift
	e.sums.neutral += neutral
	e.sums.strained += c.strained.Swap(0)
	if all := c.shards.Load(); all != nil {
		for i := range *all {
			e.collect(&(*all)[i], tag, retire)
		}
	} else if sent >= busy && shards > 1 && c == e.countsOf(e.advice.Load()) && !retire {
		c.shards.Store(new(make([]counters, shards)))
	}
}

// collectPresent collects what has been counted under the present tag. The caller must hold mu.
func (e *Endpoint) collectPresent() { e.collect(e.countsOf(e.advice.Load()), &e.tagged, false) }

// collectRetired collects what has been added to counters that are retired.
func (e *Endpoint) collectRetired(c *counters) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.collect(c, new(model.TagCounts), true)
}
