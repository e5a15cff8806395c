package limiter_test

import (
	"container/heap"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
)

type ending struct {
	at, took time.Duration
	ok       bool
	sent     limiter.Permit
}
type endings []ending

func (e *endings) add(x ending) { heap.Push(e, x) }
func (e *endings) next() ending { return heap.Pop(e).(ending) }

func (e endings) Len() int           { return len(e) }
func (e endings) Less(i, j int) bool { return e[i].at < e[j].at }
func (e endings) Swap(i, j int)      { e[i], e[j] = e[j], e[i] }
func (e *endings) Push(x any)        { *e = append(*e, x.(ending)) }
func (e *endings) Pop() any {
	x := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return x
}

var kinds = map[string]func(r *rand.Rand) time.Duration{
	"quick":          func(r *rand.Rand) time.Duration { return 5 * time.Millisecond },
	"one in 10 .7":   func(r *rand.Rand) time.Duration { return either(r, .1, 5, 700) },
	"one in 3 .7":    func(r *rand.Rand) time.Duration { return either(r, .33, 5, 700) },
	"most .8":        func(r *rand.Rand) time.Duration { return either(r, .7, 5, 800) },
	"one in 10 hang": func(r *rand.Rand) time.Duration { return either(r, .1, 5, 5000) },
	"one in 3 hang":  func(r *rand.Rand) time.Duration { return either(r, .33, 5, 5000) },
	"exponential .1": func(r *rand.Rand) time.Duration { return time.Duration(r.ExpFloat64() * .1e9) },
	"exponential .3": func(r *rand.Rand) time.Duration { return time.Duration(r.ExpFloat64() * .3e9) },
	"uniform":        func(r *rand.Rand) time.Duration { return time.Duration(r.Float64() * 1.1e9) },
	"slow":           func(r *rand.Rand) time.Duration { return time.Duration(.6e9 + r.Float64()*.35e9) },
	"lognormal":      func(r *rand.Rand) time.Duration { return time.Duration(.05e9 * math.Exp(1.5*r.NormFloat64())) },
}

func either(r *rand.Rand, p float64, a, b int) time.Duration {
	if r.Float64() < p {
		a = b
	}
	return time.Duration(a) * time.Millisecond
}

// TestNoLimitWithoutQueueing checks that almost no request is refused at an endpoint whose
// responses are inherently slow or get lost, because a limit would gain nothing there.
func TestNoLimitWithoutQueueing(t *testing.T) {
	for name, takes := range kinds {
		for _, rate := range []float64{.3, 2, 10, 100, 1000} {
			for _, burst := range []int{1, 8} {
				atFirst, later := refusedShare(takes, false, rate, burst)
				most := .05
				if name == "slow" && rate == 1000 { // hundreds of responses are slow before the baseline has adapted
					most = .5
				}
				if atFirst > most || later > .05 {
					t.Errorf("%s, %v calls a second in bursts of %d: %.1f %% of the first 5000 calls are refused, and %.1f %% later", name, rate, burst, 100*atFirst, 100*later)
				}
			}
		}
	}
}

// TestNoSpilloverLimitWithoutQueueing checks the same for spillover traffic. It backs off on less
// evidence, but not because of a few slow responses.
func TestNoSpilloverLimitWithoutQueueing(t *testing.T) {
	for name, takes := range map[string]func(r *rand.Rand) time.Duration{
		"quick":           kinds["quick"],
		"150 to 450 ms":   func(r *rand.Rand) time.Duration { return 150*ms + time.Duration(r.Int64N(int64(300*ms))) },
		"cache hits":      func(r *rand.Rand) time.Duration { return either(r, .6, 15, 300) },
		"rare cache hits": func(r *rand.Rand) time.Duration { return either(r, .9, 15, 300) },
		"distant":         func(*rand.Rand) time.Duration { return 400 * ms },
		"lognormal":       func(r *rand.Rand) time.Duration { return time.Duration(.1e9 * min(math.Exp(.6*r.NormFloat64()), 5)) },
		"one in 4 .15":    func(r *rand.Rand) time.Duration { return either(r, .25, 5, 150) },
		"one in 10 .3":    func(r *rand.Rand) time.Duration { return either(r, .1, 5, 300) },
		"exponential .05": func(r *rand.Rand) time.Duration { return time.Duration(r.ExpFloat64() * .05e9) },
	} {
		for _, rate := range []float64{.3, 2, 10, 100, 1000} {
			if atFirst, later := refusedShare(takes, true, rate, 1); atFirst > 0.01 || later > 0.01 {
				t.Errorf("%s, %v calls a second: %.1f %% of the first 5000 calls are refused, and %.1f %% later", name, rate, 100*atFirst, 100*later)
			}
		}
	}
}

// refusedShare returns the share of refused requests among the first 5000, and among the next
// 15000.
func refusedShare(takes func(*rand.Rand) time.Duration, guest bool, rate float64, burst int) (atFirst, later float64) {
	r := rand.New(rand.NewPCG(1, 2))
	w, usual := limiter.New(), 0.0
	for i := 0; guest && i < 100; i++ { // the preferred endpoint had the same latency
		usual += rate * takes(r).Seconds() / 100
	}
	var open endings
	now := time.Duration(1)
	for n := 0; n < 20000; {
		next := now + time.Duration(r.ExpFloat64()/rate*float64(burst)*1e9)
		for len(open) > 0 && open[0].at <= next {
			e := open.next()
			w.Release(e.at, e.sent, limiter.Result{OK: e.ok, Latency: e.took, Timeout: time.Second})
		}
		now = next
		for range burst {
			n++
			s, no := w.Acquire(now, limiter.Request{Timeout: time.Second, Yields: guest, UsualConcurrency: usual})
			switch took := takes(r); {
			case no == limiter.None:
				open.add(ending{now + min(took, time.Second), min(took, time.Second), took < time.Second, s})
			case n <= 5000:
				atFirst += 1. / 5000
			default:
				later += 1. / 15000
			}
		}
	}
	return atFirst, later
}
