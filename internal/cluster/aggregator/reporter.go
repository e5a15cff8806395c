package aggregator

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// reporter is an aggregator's state for one member. There is one for each member and endpoint, so
// it keeps only the necessary parts of a wire.ReportRow.
//
// Each row replaces the last, and a reporter is dropped after reporterExpiry without one.
type reporter struct {
	origin   wire.Origin // process and sequence number of the last row
	reported totals      // counters in that row
	pooled   totals      // counters that have already been pooled

	// The rest of the row.
	inFlight    uint64
	timeout     time.Duration
	distress    container.Sparse[distress]
	zone        string
	capacity    float64
	target      uint16
	sent        uint16 // low bits of the number of attempts sent; only a change matters
	pooledSent  uint16 // the same of the last row that was pooled
	mix         model.Mix
	spillover   bool
	overridden  bool
	usesClasses bool
	called      bool // it has had a call for the endpoint since it started
	throttles   bool // it has sent attempts under an admit ratio below 1

	ignoresClasses bool // it throttles all criticality classes equally; see classes
	pending        bool // the row has not been pooled yet
	failureTicks   int8 // ticks for which its last failure is still remembered

	receivedAt  time.Duration // arrival of the last row
	pooledAt    time.Duration // arrival of the last row that was pooled
	gap         time.Duration // time between the last two rows that were pooled
	changedAt   time.Duration // when the totals last changed
	activeAt    time.Duration // arrival of the last report with traffic; see trafficLinger
	lastLatency float64       // mean latency of its last successes, in seconds
	lastSuccess time.Duration // when those successes were pooled
	missed      container.Sparse[missedResponses]
}

const (
	// failingTicks is how long a reporter counts as failing: the length of the evidence's rolling window.
	failingTicks = 2

	// failureMemoryTicks lets a failure explain a pushback for as long as that is reported.
	failureMemoryTicks = int8(model.PushbackTTL/Tick) + failingTicks
)

func (r *reporter) failing() bool { return r.failureTicks > failureMemoryTicks-failingTicks }

func (r *reporter) succeededLately(now time.Duration) bool {
	return r.lastSuccess > 0 && now-r.lastSuccess < confirmWithin
}

// totals holds the cumulative counters of a row that the aggregator uses.
type totals struct {
	demand, ok, slow, fast, slowOK uint64
	failedRetries, probeDemand     uint64
	latency                        time.Duration
}

// distress holds the parts of a row that are zero while the endpoint is healthy.
type distress struct {
	overrun  uint64
	backlog  uint64
	pushback model.Pushback
	grounds  model.Grounds
}

// missedResponses tracks the attempts of a reporter that timed out or failed.
//
// Any reporter's success resets the counts, and failedCalls also expires with the streak. Without
// calls, misses stays, but it shows a stall only together with new timeouts and no success.
type missedResponses struct {
	misses float64       // attempts without a response since any reporter's last success
	at     time.Duration // when it last missed a response; 0 if not recently

	failedCalls float64 // its share of the shared circuit breaker's failure streak
}

// Name returns the member's name.
func (r *reporter) Name() string { return r.origin.Member }

// present reports whether the member has had traffic recently. Its first row counts as traffic.
func (r *reporter) present(now time.Duration) bool { return now-r.activeAt < presenceExpiry }

// record stores a newer row. If first is set, the row's counters become the starting point.
func (r *reporter) record(now time.Duration, from wire.Origin, row *wire.ReportRow, first bool) {
	t, p := &row.Totals, &row.Place
	reported := totals{
		demand:        t.Demand,
		ok:            t.OK,
		slow:          t.FailSlow,
		fast:          t.FailFast,
		slowOK:        row.Flow.SlowOK,
		failedRetries: t.Retries - min(t.RetriesOK, t.Retries),
		probeDemand:   t.ProbeDemand,
		latency:       t.OKLatency,
	}
	if first {
		r.pooled, r.pooledAt = reported, now
		r.pooledSent = uint16(row.Flow.Sent)
	}
	if first || reported != r.reported {
		r.changedAt = now
	}
	if now-r.changedAt <= trafficLinger {
		r.activeAt = now
	}
	r.origin = from
	r.reported = reported
	r.receivedAt = now
	r.pending = true
	r.inFlight = row.Flow.InFlight
	r.timeout = row.Timeout
	r.mix = row.Mix
	r.overridden = row.Overridden
	r.usesClasses = row.ShedsByClass
	r.throttles = row.AdmitRatio < model.AdmitAll && row.TaggedSent > 0
	r.zone = p.Zone
	r.capacity = p.Capacity
	r.target = p.Target
	r.spillover = p.Spillover
	r.called = row.Totals != model.Totals{} || row.Flow.Sent > 0
	r.sent = uint16(row.Flow.Sent)
	r.distress.Set(distress{row.Flow.Late, row.Flow.Backlog, row.Pushback, row.Grounds})
}

// contribution is what one reporter adds to one tick.
type contribution struct {
	*reporter
	demand, ok, slow, fast, slowOK float64
	attempts                       float64 // that have completed, before clamping
	begun                          float64 // attempts that were sent, before clamping
	failedRetries                  float64
	probeDemand                    float64 // in ticks
	latency                        float64 // seconds, summed over ok
}

func (p *contribution) outcomes() float64 { return p.ok + p.slow + p.fast }

// shrink multiplies the outcome counts by f.
func (p *contribution) shrink(f float64) {
	p.ok *= f
	p.latency *= f
	p.slow *= f
	p.fast *= f
	p.slowOK *= f
	p.failedRetries *= f
}

func sub(a, b uint64) float64 {
	if a < b {
		return 0
	}
	return float64(a - b)
}

// difference computes what the reporter has counted since its last pooled row. Counters that run
// backwards count as unchanged, and the mean latency is capped at timeout.
func (p *contribution) difference(timeout float64) {
	if !p.pending {
		return
	}
	is, was := p.reported, p.pooled
	p.pooled = is
	p.pending = false
	p.begun = float64(p.sent - p.pooledSent)
	p.pooledSent = p.sent
	p.demand = sub(is.demand, was.demand)
	p.ok = sub(is.ok, was.ok)
	p.slow = sub(is.slow, was.slow)
	p.fast = sub(is.fast, was.fast)
	p.slowOK = sub(is.slowOK, was.slowOK)
	p.failedRetries = sub(is.failedRetries, was.failedRetries)
	p.probeDemand = sub(is.probeDemand, was.probeDemand) / model.ProbeDemandUnit
	p.latency = min(max(model.LatencySince(is.latency, was.latency).Seconds(), 0), p.ok*timeout)
	gap := p.receivedAt - p.pooledAt
	if gap > p.gap*3/2 && gap > time.Second { // some endpoints are not reported every tick
		p.catchUp(gap)
	}
	p.attempts = p.outcomes()
	p.gap = gap
	p.pooledAt = p.receivedAt
}

// catchUp scales down counts that arrive after a gap. The member kept counting while its reports
// were lost, so not all of the increase belongs to this tick. Each count is reduced to twice its
// average per tick over the gap, but not below four.
func (p *contribution) catchUp(gap time.Duration) {
	usual := 2 * Tick.Seconds() / gap.Seconds()
	kept := func(n float64) float64 { return scale(max(4, usual*n), n) }
	p.shrink(kept(p.outcomes()))
	p.demand *= kept(p.demand)
}

// scale returns the factor that reduces total to limit, or 1 if total is within the limit.
func scale(limit, total float64) float64 {
	if total <= limit {
		return 1
	}
	return limit / total
}
