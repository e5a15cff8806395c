package quotaworlds

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/retry/quota"
)

// kind is how a provider counts.
type kind string

const (
	fixedWindow   kind = "fixed window"
	slidingWindow kind = "sliding window"
	tokenBucket   kind = "token bucket"
	concurrency   kind = "concurrency"
)

// headers is how a provider reports its limit.
type headers string

const (
	noHeaders       headers = "no headers"
	resetInSeconds  headers = "a reset in seconds"
	resetAsDuration headers = "a reset as a duration"
	withPolicy      headers = "a policy"
)

// fault is what happens during a run.
type fault string

const (
	noFault fault = "no fault"
	hang    fault = "a hang"
	restart fault = "a rolling restart"
)

const (
	day       = 24 * time.Hour
	deadline  = 10 * time.Second // of each call
	faultTime = 20 * time.Second

	// jobTime is how long a cluster runs under a limit of an hour or more. Its members would need
	// minutes of real time for a day.
	jobTime = 4 * time.Minute
)

// world is a drawn test case.
type world struct {
	seed    uint64
	kind    kind
	limit   quota.Limit
	cost    int // of each call
	stated  bool
	headers headers
	latency time.Duration

	members int
	load    float64 // the demand as a fraction of the limit
	bursts  int     // in each period; 0 if calls arrive evenly
	fault   fault
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// draw returns the world for a seed.
func draw(seed uint64) world {
	r := rand.New(rand.NewPCG(seed, 0))
	w := world{
		seed:    seed,
		kind:    pick(r, fixedWindow, fixedWindow, slidingWindow, tokenBucket, tokenBucket, concurrency),
		cost:    pick(r, 1, 1, 500),
		stated:  pick(r, true, false),
		headers: pick(r, noHeaders, resetInSeconds, resetAsDuration, withPolicy),
		latency: pick(r, 30*time.Millisecond, 200*time.Millisecond, time.Second),
		members: pick(r, 1, 1, 3, 3, 10, 30),
		load:    pick(r, .3, .5, .75, 1.5, 3),
		bursts:  pick(r, 0, 0, 1, 3, 10),
		fault:   pick(r, noFault, hang, restart),
	}
	w.limit.Per = pick(r, time.Second, 5*time.Second, 10*time.Second, time.Minute, time.Minute, time.Hour, day)
	calls := pick(r, 20., 100, 1000)
	calls = min(calls, 30*w.limit.Per.Seconds())
	w.limit.Count = calls * float64(w.cost)
	if w.kind == concurrency {
		w.limit = quota.Limit{Count: pick(r, 5., 10, 30)}
		w.cost, w.stated, w.headers = 1, true, noHeaders
		w.latency = pick(r, 500*time.Millisecond, 2*time.Second)
	}
	return w
}

func (w *world) String() string {
	return fmt.Sprintf("seed %d: %s of %v calls in %v, cost %d, stated %t, %s, latency %v; %d members, load %v, %d bursts, %s",
		w.seed, w.kind, w.limit.Count/float64(w.cost), w.limit.Per, w.cost, w.stated, w.headers, w.latency, w.members, w.load, w.bursts, w.fault)
}

func (w *world) overloaded() bool { return w.load > 1 }

// isJob reports whether the run is shorter than the limit's period. The demand of a whole period then
// arrives within it.
func (w *world) isJob() bool { return w.limit.Per > jobTime && w.members > 1 }

// period returns the time in which the demand is load times the limit.
func (w *world) period() time.Duration {
	if w.isJob() {
		return jobTime
	}
	return cmp.Or(w.limit.Per, w.latency)
}

// duration returns for how long calls arrive.
func (w *world) duration() time.Duration {
	if w.isJob() {
		return jobTime
	}
	return max(2*time.Minute, 5*w.period())
}

// warmUp returns the time that an overloaded fleet has to learn the limit.
func (w *world) warmUp() time.Duration {
	if w.isJob() {
		return 0
	}
	return max(30*time.Second, w.period())
}

func (w *world) faultBegins() time.Duration { return w.duration() / 6 }

// arrival is a call.
type arrival struct {
	at     time.Duration
	member int
}

// arrivals returns the calls in order. All calls of a burst arrive at one member.
func (w *world) arrivals() (all []arrival) {
	r := rand.New(rand.NewPCG(w.seed, 1))
	calls := w.load * w.limit.Count / float64(w.cost) // in each period
	size := 1
	if w.bursts > 0 {
		size = max(int(calls)/w.bursts, 1)
	}
	// The interval does not divide the period, so that bursts meet every part of a window.
	interval := time.Duration(1.03 * float64(w.period()) * float64(size) / calls)
	for at := time.Duration(0); at < w.duration(); at += interval {
		member := r.IntN(w.members)
		for i := range size {
			all = append(all, arrival{at + time.Duration(i)*time.Millisecond, member})
		}
	}
	slices.SortStableFunc(all, func(a, b arrival) int { return cmp.Compare(a.at, b.at) })
	return all
}
