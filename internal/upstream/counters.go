package upstream

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// A healthy call costs two atomic additions here, one when it is sent and one when it ends, because
// counts that grow together are packed into one word. The reader resets the words, so they need to
// hold only one tick's worth: fewer than 2^24 successes and 2^40 microseconds.
const (
	wantedShift = 32 // bit offset of the demand; the lower bits count sent attempts
	okShift     = 40 // bit offset of the successes; the lower bits sum their latency in µs
)

func okWord(latency time.Duration) uint64 {
	us := max(latency.Microseconds(), 0)
	return 1<<okShift + uint64(min(us, 1<<36))
}

// counters count the attempts that are sent under one tag (a period with a constant admit ratio)
// until the endpoint collects the counts. They fill one cache line.
//
// When the tag changes, the counters are retired and collected once more. A goroutine that adds to
// them later sees the retired flag and collects them itself. So no count is lost, and none is
// attributed to a tag under which its attempt was not sent.
type counters struct {
	calls, ok, failSlow, failFast, neutral, slowOK atomic.Uint64

	retired atomic.Bool
	shards  atomic.Pointer[[]counters] // used instead once the endpoint is busy
}

// shardThreshold is the number of attempts between two readings at which the counters are sharded
// to avoid contention between processors.
const shardThreshold = 1000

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

// shard returns the counters that an attempt uses from its beginning to its end.
func (c *counters) shard(spread uint32) *counters {
	if all := c.shards.Load(); all != nil {
		return &(*all)[spread&shardMask]
	}
	return c
}

// sums are the totals that an endpoint has collected over all tags.
type sums struct {
	attempts                model.AttemptCounts
	wanted, neutral, slowOK uint64
}

// collect empties counters and their shards into the sums and into tag, and may retire them. The caller must hold mu.
func (e *Endpoint) collect(c *counters, tag *uint64, retire bool) {
	if retire {
		c.retired.Store(true)
	}
	// Outcomes are read before sends. An attempt that is sent or ends in between then counts as
	// unresolved, and never as an outcome without a send.
	ok := c.ok.Swap(0)
	slow := c.failSlow.Swap(0)
	fast := c.failFast.Swap(0)
	neutral := c.neutral.Swap(0)
	calls := c.calls.Swap(0)
	sent := calls & (1<<wantedShift - 1)
	*tag += sent - neutral
	n := &e.sums.attempts
	n.Sent += sent - neutral
	n.OK += ok >> okShift
	n.FailSlow += slow
	n.FailFast += fast
	n.OKLatency = (n.OKLatency + time.Duration(ok&(1<<okShift-1))*time.Microsecond) % (model.LatencyWrap * time.Microsecond)
	e.sums.wanted += calls >> wantedShift
	e.sums.neutral += neutral
	e.sums.slowOK += c.slowOK.Swap(0)
	if all := c.shards.Load(); all != nil {
		for i := range *all {
			e.collect(&(*all)[i], tag, retire)
		}
		return
	}
	contended := sent >= shardThreshold && shards > 1
	if contended && !retire && c == e.countsOf(e.advice.Load()) {
		c.shards.Store(new(make([]counters, shards)))
	}
}

// collectPresent collects what has been counted under the present tag. The caller must hold mu.
func (e *Endpoint) collectPresent() { e.collect(e.countsOf(e.advice.Load()), &e.tagged, false) }

// collectRetired collects counts that were added to counters after their retirement.
func (e *Endpoint) collectRetired(c *counters) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.collect(c, new(uint64), true)
}
