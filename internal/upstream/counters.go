package upstream

import (
	"cmp"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// This file has the counters of an endpoint's attempts, which the request path writes and each tick reads.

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

// CountDemand counts a first attempt that the caller wants to send, and that is counted neither as
// sent nor as refused. spread selects a counter shard; it can be any number that varies between
// calls.
func (e *Endpoint) CountDemand(spread uint32) {
	if e == nil {
		return
	}
	c := e.countsOf(e.advice.Load()).shard(spread)
	c.calls.Add(1 << wantedShift)
	if c.retired.Load() {
		e.collectRetired(c)
	}
}

// Attempt is an in-flight attempt, with the counters that will receive its outcome. The zero
// Attempt counts nothing. It has four fields in four words, because every call passes one around
// and the compiler keeps no larger struct in registers.
type Attempt struct {
	endpoint *Endpoint
	counts   *counters
	timeout  time.Duration
	as       struct {
		retry     bool
		longLived bool
		spared    int8 // in shadow mode, 1 + its class index if it would be refused; else 0
	}
}

// Send is SendClassed for a retry or, if retry is false, for an attempt whose demand is counted
// elsewhere.
func (e *Endpoint) Send(a *model.Advice, timeout time.Duration, retry bool, spread uint32) Attempt {
	if retry {
		return e.SendClassed(a, inspect.Critical, timeout, 2, spread)
	}
	return e.SendClassed(a, inspect.Critical, timeout, 0, spread)
}

// SendClassed counts an attempt that is about to be sent under the advice a. n is 1 for a first
// attempt, higher for a retry, and 0 for an attempt whose demand is counted elsewhere. For a first
// attempt it includes CountDemand and CountClass. timeout is the attempt's timeout, or 0 if it has
// none. spread is as for CountDemand.
func (e *Endpoint) SendClassed(a *model.Advice, c inspect.Class, timeout time.Duration, n int, spread uint32) Attempt {
	if e == nil {
		return Attempt{timeout: timeout}
	}
	if timeout <= 0 {
		timeout = coord.DefaultAttemptTimeout
	}
	if e.timeout.Load() != int64(timeout) {
		e.timeout.Store(int64(timeout))
	}
	at := Attempt{endpoint: e, counts: e.countsOf(a).shard(spread), timeout: timeout}
	increment := uint64(1) // one attempt sent; see wantedShift
	at.as.retry = n > 1
	if n == 1 {
		increment += 1 << wantedShift
		e.CountClass(c, spread)
	}
	if a.Shadow == nil || !e.wouldRefuse(a.Shadow, c, n > 1, spread) {
		at.counts.calls.Add(increment) // if the counters were just retired, End collects this
	} else {
		at.as.spared = int8(criticality.Of(c)) + 1
		if n == 1 {
			e.CountDemand(spread)
		}
	}
	return at
}

// AttemptTimeout returns the configured timeout of attempts, or 0 if they have none.
func (e *Endpoint) AttemptTimeout() time.Duration {
	if e == nil || e.untimed.Load() {
		return 0
	}
	return time.Duration(e.timeout.Load())
}

// SetUntimed records whether attempts lack a timeout of their own, so that only their callers end
// them.
func (e *Endpoint) SetUntimed(is bool) {
	if e != nil && e.untimed.Load() != is {
		e.untimed.Store(is)
	}
}

// LongLived returns the attempt marked as a long poll, a stream or an upload. Such an attempt waits
// for events or for its caller by design, so the reports do not count it as in flight.
func (at Attempt) LongLived() Attempt {
	e := at.endpoint
	if e == nil {
		return at
	}
	at.as.longLived = true
	if at.as.spared == 0 {
		e.longLived.Add(1)
	}
	return at
}

// LongLived returns the number of long-lived attempts in flight.
func (e *Endpoint) LongLived() int {
	if e == nil {
		return 0
	}
	return int(max(e.longLived.Load(), 0))
}

// End counts how an attempt ended and how long it took.
func (at Attempt) End(o model.Outcome, took time.Duration) {
	e := at.endpoint
	if e == nil {
		return
	}
	if at.as.spared > 0 {
		e.countWouldRefuse(inspect.CriticalPlus+inspect.Class(at.as.spared-1), at.as.retry, o)
		return
	}
	if at.as.longLived {
		e.longLived.Add(-1)
	}
	c := at.counts
	a := e.advice.Load()
	probed := a.Outage.Down() && o.Counts() && !a.Overridden()
	switch {
	case o == model.Success:
		c.ok.Add(okWord(took))
		a = a.Advised()
		if took > a.SlowFrom && a.SlowFrom > 0 {
			c.slowOK.Add(1)
		}
	case !o.Counts():
		c.neutral.Add(1)
	case o == model.Slow || took > at.timeout/2:
		c.failSlow.Add(1)
	default:
		c.failFast.Add(1)
	}
	if c.retired.Load() {
		e.collectRetired(c)
	}
	if at.as.retry && o.Counts() {
		e.tally().retries.Add(1)
		if o == model.Success {
			e.tally().retriesOK.Add(1)
		}
	}
	if probed {
		e.recordProbe(o)
	}
}

// Sample is SampleAt with the present time.
func (e *Endpoint) Sample() model.Sample { return e.SampleAt(clock.Now()) }

// SampleAt reads the counters for a tick. Its totals never decrease from one call to the next. While
// there is traffic it must be called at least every few minutes (see okShift).
func (e *Endpoint) SampleAt(now time.Duration) model.Sample {
	if e == nil {
		return model.Sample{AdmitRatio: model.AdmitAll}
	}
	defer e.observe()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.PushedBack(now, e.evidence().TakeSharedPause(now))
	s := e.read(now)
	e.overrun.record(now, &s, e.untimed.Load())
	if c := e.byClass.Load(); c != nil {
		c.mix.add(uint64(uint32(s.Totals.Demand)-e.history.latest.demand), c.read())
		s.Mix = c.mix.last
	}
	e.history.record(now, &s.Totals)
	return s
}

// Peek reads the counters between two ticks, without advancing the per-tick history.
func (e *Endpoint) Peek(now time.Duration) model.Sample {
	if e == nil {
		return model.Sample{AdmitRatio: model.AdmitAll}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.read(now)
}

// maxReportedTimeout caps the caller timeout that a member reports. A deadline may be days away.
const maxReportedTimeout = 5 * time.Minute

// read reads the counters. The caller must hold mu.
func (e *Endpoint) read(now time.Duration) model.Sample {
	a := e.advice.Load().Advised()
	s := model.Sample{Endpoint: e.name, AdmitRatio: a.AdmitRatio, Timeout: time.Duration(e.timeout.Load()), Overridden: a.Overridden(), Implicit: e.implicit.Load()}
	// Aggregators use the same estimate of the caller timeout as the limiter. If calls differ, the
	// latency of the slow ones must not be compared with the timeout of the fast ones.
	if p := e.limiter.CallerTimeout(); p > s.Timeout || p > 0 && e.untimed.Load() {
		s.Timeout = min(p, maxReportedTimeout)
	}
	s.ShedsByClass = a.ByClass != model.ClassRatios{}
	if c := e.byClass.Load(); c != nil {
		s.Mix = c.mix.last
	}
	t := cmp.Or(e.tallied.Load(), &noTally)
	all := &e.sums.attempts
	s.Totals.RetriesOK = t.retriesOK.Load() // read first, so that it never exceeds Retries
	s.Totals.Retries = t.retries.Load()
	s.Totals.ProbeDemand = t.gate.probeDemand()
	e.collectPresent()
	e.countOutcomes(now)
	s.Totals.Demand = e.sums.wanted + t.refused.Load() + t.byBreaker.Load()
	s.Totals.OK = all.OK
	s.Totals.OKLatency = all.OKLatency
	s.Totals.FailSlow = all.FailSlow
	s.Totals.FailFast = all.FailFast
	s.TaggedSent = e.tagged
	s.Flow = model.Flow{Sent: all.Sent + e.sums.neutral, SlowOK: e.sums.slowOK, Denied: t.denied.Load()}
	s.Flow.InFlight = all.Sent - min(all.Resolved()+uint64(e.LongLived()), all.Sent)
	s.Flow.Late = e.overrun.count(now, s.Flow.Sent, s.Flow.InFlight)
	s.Flow.Backlog = uint64(e.service.backlog())
	s.Pushback = e.pushback(now)
	if p := lastReported(e, func(u *User) *model.Place { return u.place.Load() }); p != nil {
		s.Place = *p
	}
	if why := &a.Evidence; a.AdmitRatio < model.AdmitAll && a.Source == inspect.SourceCluster {
		s.Grounds = model.Grounds{Failures: why.Failures, Outcomes: why.Outcomes, Window: max(now-a.AsOf, 0) + why.Window, Latency: why.Latency}
	}
	return s
}
