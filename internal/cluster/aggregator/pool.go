package aggregator

import (
	"cmp"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Pool is the scratch space in which one Step sums the reports about an endpoint. An Aggregator
// keeps no reference to it, so a member needs only one for all endpoints, which saves memory and
// allocations. The zero value is ready for use.
type Pool struct {
	Traffic Traffic // of the last step; the next one overwrites it

	now           time.Duration
	contributions []contribution // of the reporters that are pooled; see environment.go
	target        uint16         // the server that they call, if others were left out
	present       int            // pooled reporters with traffic in the last 5 s
	completed                    // after clamping
	demand        float64        // first attempts that callers wanted to send, after clamping

	// Reusable buffers for medians and trimmed means.
	numbers []float64
	means   []mean
}

// completed counts the attempts that completed in some period.
type completed struct {
	ok, slow, fast float64
	latency        mean
}

func (e *completed) outcomes() float64 { return e.ok + e.slow + e.fast }

func (e *completed) plus(o completed) completed {
	return completed{e.ok + o.ok, e.slow + o.slow, e.fast + o.fast, mean{e.latency.n + o.latency.n, e.latency.sum + o.latency.sum}}
}

// begin resets the pool and selects the reporters to pool.
func (t *Pool) begin(now time.Duration, all []*reporter) {
	clear(t.contributions)
	*t = Pool{Traffic: Traffic{Zones: t.Traffic.Zones[:0]}, now: now, contributions: t.contributions[:0], numbers: t.numbers, means: t.means[:0]}
	t.target = majorityTarget(all)
	for _, r := range all {
		if r.calls(t.target) {
			t.contributions = append(t.contributions, contribution{reporter: r})
		}
	}
	t.present = t.count(func(r *contribution) bool { return r.present(now) })
}

// all yields the contributions of the pooled reporters.
func (t *Pool) all(yield func(*contribution) bool) {
	for i := range t.contributions {
		if !yield(&t.contributions[i]) {
			return
		}
	}
}

// count returns the number of pooled reporters that satisfy a predicate.
func (t *Pool) count(is func(*contribution) bool) (n int) {
	for r := range t.all {
		if is(r) {
			n++
		}
	}
	return n
}

// reporters returns the number of reporters that a verdict states. Nothing is restricted on the word of a
// single one. New members count towards the size of the fleet, but cannot confirm an only caller without a call of
// their own. They report a standby before they have called it.
func (t *Pool) reporters() int {
	if t.count(func(r *contribution) bool { return r.present(t.now) && r.called }) == 1 {
		return 1
	}
	return t.present
}

// list returns a value for each reporter that has one. The next call overwrites the list.
func (t *Pool) list(of func(*contribution) (x float64, has bool)) []float64 {
	t.numbers = t.numbers[:0]
	for r := range t.all {
		if x, has := of(r); has {
			t.numbers = append(t.numbers, x)
		}
	}
	return t.numbers
}

// pool sums what the reporters have counted since the last tick. Each reporter's demand and
// outcomes are clamped separately; see clampAt.
func (agg *Aggregator) pool(t *Pool) {
	if timeouts := t.list(func(r *contribution) (float64, bool) { return r.timeout.Seconds(), r.present(t.now) && r.timeout > 0 }); len(timeouts) > 0 {
		agg.timeout = median(timeouts)
	}
	for r := range t.all {
		r.difference(agg.timeout)
		r.failureTicks = max(r.failureTicks-1, 0)
		if r.slow+r.fast > 0 {
			r.failureTicks = failureMemoryTicks
		}
	}
	t.Traffic.Outlier = agg.outlierStats(t)
	demandMax := t.demandMax(agg.demand.value * Tick.Seconds())
	outcomeMax := clampAt(t.list(func(r *contribution) (float64, bool) { return r.outcomes(), r.demand+r.outcomes() > 0 }))
	longest, doubted := t.crossCheck()
	for r := range t.all {
		r.demand = min(r.demand, demandMax)
		t.demand += r.demand
		r.shrink(scale(outcomeMax, r.outcomes()))
		if r.ok > 0 {
			t.means = append(t.means, mean{r.ok, min(r.latency, r.ok*longest)})
		}
		if r != doubted {
			t.ok += r.ok
			t.slow += r.slow
			t.fast += r.fast
		}
	}
	t.latency = trimmed(t.means)
	t.sumTraffic()
}

// demandMax returns the cap on one reporter's first attempts. usual is the average demand of all
// reporters in a tick.
func (t *Pool) demandMax(usual float64) float64 {
	preferred := t.count(func(r *contribution) bool { return r.present(t.now) && !r.spillover })
	// Spillover traffic says nothing about the demand of members that prefer the endpoint.
	demands := t.list(func(r *contribution) (float64, bool) {
		return r.demand, r.demand+r.outcomes() > 0 && (preferred == 0 || !r.spillover)
	})
	return clampDemand(demands, cmp.Or(preferred, t.present), usual)
}

// confirmWithin is the period within which two reporters must see successes, or timeouts, to
// confirm each other.
const confirmWithin = 2 * time.Second

// crossCheck limits claims that no second reporter confirms. longest is the second highest latency
// of any reporter, in seconds. doubted is the only reporter with successes while at least two
// others get no response, or nil.
func (t *Pool) crossCheck() (longest float64, doubted *contribution) {
	var latencies quorum.Largest[float64]
	now := t.now
	var witnesses, succeeding, missing int
	for r := range t.all {
		if r.ok > 0 {
			r.lastLatency = r.latency / r.ok
			r.lastSuccess = now
		}
		missed := r.missed.Get()
		if r.slow > 0 || r.distress.Get().overrun > 0 {
			missed.at = now
		} else if now-missed.at >= confirmWithin {
			missed.at = 0
		}
		r.missed.Set(missed)
		if r.lastLatency > 0 && now-r.lastSuccess < presenceExpiry {
			latencies.Add(r.lastLatency)
			witnesses++
		}
		switch {
		case r.succeededLately(now): // even if it reports zero latency
			succeeding++
			doubted = r
		case missed.at > 0:
			missing++
		}
	}
	longest = latencies.Second
	if witnesses < 2 {
		longest = math.Inf(1)
	}
	if succeeding != 1 || missing < 2 {
		doubted = nil
	}
	return longest, doubted
}
