package aggregator

import (
	"cmp"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Pool adds up the reports about an endpoint for one step. A Steward keeps nothing of it, so a member needs only one for all of its
// endpoints, which saves memory and allocations. The zero Pool is ready for use.
type Pool struct {
	Traffic Traffic // of the last step; the next one overwrites it

	now     time.Duration
	parts   []part  // of the reporters that count; see environment.go
	target  uint16  // the server that they call, if others were left out
	present int     // of them, those with traffic in the last 5 s
	ended           // after the clamps
	demand  float64 // first attempts that callers wanted to send, after the clamps

	// Room for lists, of which medians are taken.
	numbers []float64
	means   []mean
}

// ended is the attempts that ended in some time.
type ended struct {
	ok, slow, fast float64
	latency        mean
}

func (e *ended) outcomes() float64 { return e.ok + e.slow + e.fast }

func (e *ended) and(o ended) ended {
	return ended{e.ok + o.ok, e.slow + o.slow, e.fast + o.fast, mean{e.latency.n + o.latency.n, e.latency.sum + o.latency.sum}}
}

// begin empties the pool, and chooses the reporters that count.
func (t *Pool) begin(now time.Duration, all []*reporter) {
	clear(t.parts)
	*t = Pool{Traffic: Traffic{Zones: t.Traffic.Zones[:0]}, now: now, parts: t.parts[:0], numbers: t.numbers, means: t.means[:0]}
	t.target = usualTarget(all)
	for _, r := range all {
		if t.target == 0 || r.target == 0 || r.target == t.target {
			t.parts = append(t.parts, part{reporter: r})
		}
	}
	t.present = t.count(func(r *part) bool { return r.present(now) })
}

// all yields the parts of the reporters that count.
func (t *Pool) all(yield func(*part) bool) {
	for i := range t.parts {
		if !yield(&t.parts[i]) {
			return
		}
	}
}

// count returns of how many reporters something is true.
func (t *Pool) count(is func(*part) bool) (n int) {
	for r := range t.all {
		if is(r) {
			n++
		}
	}
	return n
}

// list returns a number for each reporter that has one. The next call overwrites the list.
func (t *Pool) list(of func(*part) (x float64, has bool)) []float64 {
	t.numbers = t.numbers[:0]
	for r := range t.all {
		if x, has := of(r); has {
			t.numbers = append(t.numbers, x)
		}
	}
	return t.numbers
}

// pool adds up what is new in the reports. Demand and outcomes are clamped separately, each reporter at clampAt.
func (s *Steward) pool(t *Pool) {
	if timeouts := t.list(func(r *part) (float64, bool) { return r.timeout.Seconds(), r.present(t.now) && r.timeout > 0 }); len(timeouts) > 0 {
		s.timeout = median(timeouts)
	}
	for r := range t.all {
		r.difference(s.timeout)
		if r.failed = max(r.failed-1, 0); r.slow+r.fast > 0 {
			r.failed = 2 // as long as the window of the evidence
		}
	}
	t.Traffic.Compared = s.compare(t)
	demandMax := t.demandMax(s.demand.value * Tick.Seconds())
	outcomeMax := clampAt(t.list(func(r *part) (float64, bool) { return r.outcomes(), r.demand+r.outcomes() > 0 }))
	longest, doubted := t.listen()
	for r := range t.all {
		r.demand = min(r.demand, demandMax)
		t.demand += r.demand
		if r.shrink(scale(outcomeMax, r.outcomes())); r.ok > 0 {
			t.means = append(t.means, mean{r.ok, min(r.latency, r.ok*longest)})
		}
		if r != doubted {
			t.ok, t.slow, t.fast = t.ok+r.ok, t.slow+r.slow, t.fast+r.fast
		}
	}
	t.latency = trimmed(t.means)
	t.flow()
}

// demandMax returns the most first attempts that count of one reporter, if all together usually want so many in a tick.
func (t *Pool) demandMax(usual float64) float64 {
	home := t.count(func(r *part) bool { return r.present(t.now) && !r.away })
	demands := t.list(func(r *part) (float64, bool) { // members that divert calls here do not show what those at home want
		return r.demand, r.demand+r.outcomes() > 0 && (home == 0 || !r.away)
	})
	return clampDemand(demands, cmp.Or(home, t.present), usual)
}

// lately is the time in which two reporters must get answers, or none, to confirm each other.
const lately = 2 * time.Second

// listen finds out what one reporter says and no other confirms: how many seconds answers take at most, and that there are any
// while at least two others get none.
func (t *Pool) listen() (longest float64, doubted *part) {
	var took quorum.Largest[float64]
	now, voices, answered, missing := t.now, 0, 0, 0
	for r := range t.all {
		if r.ok > 0 {
			r.took, r.tookAt = r.latency/r.ok, now
		}
		waited := r.inVain.Get()
		if r.slow > 0 || r.trouble.Get().late > 0 {
			waited.at = now
		} else if now-waited.at >= lately {
			waited.at = 0
		}
		r.inVain.Set(waited)
		if r.took > 0 && now-r.tookAt < freshReport {
			took.Add(r.took)
			voices++
		}
		switch {
		case r.tookAt > 0 && now-r.tookAt < lately: // also if it says that they took no time
			answered++
			doubted = r
		case waited.at > 0:
			missing++
		}
	}
	if longest = took.Second; voices < 2 {
		longest = math.Inf(1)
	}
	if answered != 1 || missing < 2 {
		doubted = nil
	}
	return longest, doubted
}
