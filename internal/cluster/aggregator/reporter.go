package aggregator

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// reporter is what a steward knows about one member. There is one for each member and endpoint, so it has only what the law needs of
// a wire.ReportRow.
type reporter struct {
	origin wire.Origin // the member's process that sent the last row, and its sequence number
	said   totals      // in that row
	seen   totals      // those that are pooled already

	// The rest of the row.
	waiting  uint64
	timeout  time.Duration
	trouble  container.Sparse[trouble]
	zone     string
	capacity float64
	target   uint16
	mix      model.Mix
	away     bool
	ordered  bool
	sorts    bool
	dims     bool // it has sent attempts under a phi below 1

	evenly bool // it dims all classes alike; see classes
	news   bool // the row has not been pooled yet
	failed int8 // ticks for which the reporter still counts as failing

	heard   time.Duration // when the row came
	counted time.Duration // when the row came that was pooled last
	gap     time.Duration // between that one and the one before
	moved   time.Duration // when the totals last changed
	at      time.Duration // when the last report came that counts as one with traffic; see lingers
	took    float64       // seconds that its last answers took
	tookAt  time.Duration // when they came
	inVain  container.Sparse[inVain]
}

// totals are the counters of a row that the law goes by. They only grow.
type totals struct {
	demand, ok, slow, fast, strained uint64
	failedRetries, probeDemand       uint64
	latency                          time.Duration
}

// trouble is what a row has only if something is wrong.
type trouble struct {
	late     uint64
	pushback model.Pushback
	grounds  model.Grounds
}

// inVain is how a reporter has waited for answers that did not come.
type inVain struct {
	misses float64       // attempts without an answer since the last one that anybody got
	at     time.Duration // when it last waited in vain; 0 if not lately

	failedCalls float64 // its part of the row that may open the shared circuit breaker
}

// Name returns the member's name.
func (r *reporter) Name() string { return r.origin.Member }

// present reports whether the member has had traffic lately.
func (r *reporter) present(now time.Duration) bool { return now-r.at < freshReport }

// take takes in a newer row. first says that the counters begin with it.
func (r *reporter) take(now time.Duration, from wire.Origin, row *wire.ReportRow, first bool) {
	t, p := &row.Totals, &row.Place
	said := totals{t.Demand, t.OK, t.FailSlow, t.FailFast, row.Flow.Strained, t.Retries - min(t.RetriesOK, t.Retries), t.ProbeDemand, t.OKLatency}
	if first {
		r.seen, r.counted = said, now
	}
	if first || said != r.said {
		r.moved = now
	}
	if now-r.moved <= lingers {
		r.at = now
	}
	r.origin, r.said, r.heard, r.news = from, said, now, true
	r.waiting, r.timeout, r.mix, r.ordered = row.Flow.Waiting, row.Timeout, row.Mix, row.Ordered
	r.sorts, r.dims = row.Sorts, row.Phi < model.PhiFull && row.Tagged.Sent > 0
	r.zone, r.capacity, r.target, r.away = p.Zone, p.Capacity, p.Target, p.Away
	r.trouble.Set(trouble{row.Flow.Late, row.Pushback, row.Grounds})
}

// part is what a reporter adds to one tick.
type part struct {
	*reporter
	demand, ok, slow, fast, strained float64
	failedRetries                    float64
	probeDemand                      float64 // in ticks
	latency                          float64 // seconds, summed over ok
}

func (p *part) outcomes() float64 { return p.ok + p.slow + p.fast }

// shrink multiplies the counts of the outcomes.
func (p *part) shrink(f float64) {
	p.ok, p.latency, p.slow, p.fast, p.strained = p.ok*f, p.latency*f, p.slow*f, p.fast*f, p.strained*f
	p.failedRetries *= f
}

func sub(a, b uint64) float64 {
	if a < b {
		return 0
	}
	return float64(a - b)
}

// difference works out what is new in the reporter's row. Counters that run backwards count as unchanged, and no answer takes longer
// than timeout.
func (p *part) difference(timeout float64) {
	if !p.news {
		return
	}
	is, was := p.said, p.seen
	p.seen, p.news = is, false
	p.demand, p.ok, p.slow, p.fast = sub(is.demand, was.demand), sub(is.ok, was.ok), sub(is.slow, was.slow), sub(is.fast, was.fast)
	p.strained, p.failedRetries = sub(is.strained, was.strained), sub(is.failedRetries, was.failedRetries)
	p.probeDemand = sub(is.probeDemand, was.probeDemand) / model.ProbeDemandUnit
	p.latency = min(max(model.LatencySince(is.latency, was.latency).Seconds(), 0), p.ok*timeout)
	gap := p.heard - p.counted
	if gap > p.gap*3/2 && gap > time.Second { // members report some endpoints only every few ticks
		p.catchUp(gap)
	}
	p.gap, p.counted = gap, p.heard
}

// catchUp scales down counts that come after a gap. While reports were lost the member went on counting, and not all of that happened
// in this tick. Each count is reduced to twice its average per tick over the gap; up to four are always kept.
func (p *part) catchUp(gap time.Duration) {
	usual := 2 * Tick.Seconds() / gap.Seconds()
	kept := func(n float64) float64 { return scale(max(4, usual*n), n) }
	p.shrink(kept(p.outcomes()))
	p.demand *= kept(p.demand)
}

// scale returns the factor that brings total down to limit, or 1 if it is not above.
func scale(limit, total float64) float64 {
	if total <= limit {
		return 1
	}
	return limit / total
}
