package comparison

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var mixes = flag.Uint64("mixes", testenv.Size[uint64](6, 24), "the number of worlds in TestMixedTraffic")

// TestMixedTraffic checks that calls which healthy servers can serve do not pay for broken or slow
// calls of the same client.
func TestMixedTraffic(t *testing.T) { compareWorlds(t, drawMixed, "mixes", *mixes) }

// A flow is a further kind of call, which shares the clients and the servers of a world. The calls
// of a flow with a fault do not count, because no client can save them.
type flow struct {
	name    string
	fault   fault // of all its requests at all endpoints, while the world's fault lasts
	traffic traffic
	rate    float64
	writes  float64

	batchEvery time.Duration // see world
	parallel   int

	slow time.Duration // if not zero, its median latency, for which it has a longer timeout and deadline

	// Only TestBackgroundTraffic sets these.
	streams    time.Duration // if not zero, its responses go on for this long after their first message
	longPoll   bool          // its callers use breaker.WithLongPoll
	noDeadline bool
}

func (f flow) String() string {
	s := fmt.Sprintf("%s, %s at %.3g/s", f.name, f.traffic, f.rate)
	if lasts := f.slow + f.streams; lasts > 0 {
		s += fmt.Sprint(", lasting ", lasts)
	}
	if f.fault != none {
		s += ", " + string(f.fault)
	}
	return s
}

func (f flow) takesLong() bool { return f.slow > 0 || f.fault == hang || f.fault == expensive }

// brokenRoute could also be a tenant or a shard.
func brokenRoute(f fault, rate float64) flow {
	return flow{name: "broken route", fault: f, traffic: steady, rate: rate}
}

func slowReports(rate float64) flow {
	return flow{name: "reports", fault: none, traffic: steady, rate: rate, slow: 2 * time.Second}
}

// completions are like calls to a language model.
func completions(rate float64) flow {
	return flow{name: "completions", fault: none, traffic: steady, rate: rate, writes: 1, slow: 20 * time.Second}
}

// asFlow returns the world as seen by the calls of a flow. Flow 0 is the world's own calls, and
// the others are those of w.beside.
func (w world) asFlow(n int) world {
	if n == 0 {
		return w
	}
	f := w.beside[n-1]
	w.flow = n
	w.seed += uint64(n) << 32 // its calls are independent of those of the other flows
	w.traffic = f.traffic
	w.rate = f.rate
	w.writes = f.writes
	w.batchEvery = f.batchEvery
	w.parallel = f.parallel
	if f.slow > 0 {
		w.median = f.slow
		w.shape = "uniform"
		w.deadline = 8 * f.slow
	}
	if f.slow > 0 && w.timeout > 0 {
		w.timeout = 3 * f.slow
	}
	switch {
	case f.noDeadline, f.streams > 0:
		w.deadline = 0
	case f.fault == expired:
		w.deadline = w.median * 3 / 4
	case f.fault == abandoned:
		w.leaving = 1
	}
	return w
}

// flowOf returns a flow by its number; see asFlow.
func (w world) flowOf(n int) flow {
	if n == 0 {
		return flow{fault: none}
	}
	return w.beside[n-1]
}

// flowFault returns the fault of a flow's requests. That is none for the world's own calls.
func (w world) flowFault(n int) fault { return w.flowOf(n).fault }

// expensiveWork returns how long an expensive request occupies its handler.
func (w world) expensiveWork() time.Duration { return w.deadline * 3 / 2 }

// busyHandlers returns how many handlers plain calls occupy on average during the fault.
func (w world) busyHandlers() (busy float64) {
	for n := range len(w.beside) + 1 {
		callers := w.asFlow(n)
		work, _ := callers.sampleLatency()
		if w.flowFault(n) == expensive {
			work = w.expensiveWork()
		}
		busy += callers.rate * work.Seconds()
	}
	return busy
}

// lookups returns a world without a fault, in which one process makes short calls with the defaults.
func lookups(seed uint64) world {
	return world{
		seed: seed, rival: plainCalls,
		topology: single, shape: "lognormal", median: 40 * time.Millisecond, handlers: unlimited,
		entry: viaHTTP, replicas: 1, traffic: steady, rate: 20,
		settings: defaults, check: noCheck, timeout: time.Second, deadline: 10 * time.Second,
		fault: none, before: 20 * time.Second, lasts: time.Minute, after: 10 * time.Second,
	}
}

// drawMixed is like draw for TestMixedTraffic. The kinds, the protocols and the cluster are taken in
// turn, so that any 24 consecutive seeds have all their combinations.
func drawMixed(seed uint64) world {
	r := func(dimension string) *rand.Rand { return stream(seed, "mixed "+dimension) }
	kind := seed % 6
	turn := kind + seed/6
	w := lookups(seed)
	w.entry = []entry{viaHTTP, viaGRPC}[turn%2]
	w.replicas = []int{1, 4}[turn/2%2]
	w.topology = oneOf(r("topology"), single, single, pods)
	w.median = oneOf(r("median"), 10*time.Millisecond, 40*time.Millisecond, 120*time.Millisecond)
	w.rate = oneOf(r("rate"), 1.0, 3, 10)
	w.writes = oneOf(r("writes"), 0, 0.3)
	w.timeout = oneOf(r("timeout"), 0, time.Second, time.Second)
	w.deadline = seconds(oneOf(r("deadline"), 2.5, 5, 10))

	slowRate := oneOf(r("slow rate"), 0.5, 1, 4)
	slowCalls := oneOf(r("slow calls"), slowReports(slowRate), completions(slowRate))
	if r("has slow calls").IntN(2) == 0 {
		w.beside = []flow{slowCalls}
	}
	limited := oneOf(r("limited"), true, false)
	failure := oneOf(r("failure"), unavailable, internalError)
	switch kind {
	case 0:
		rate := min(oneOf(r("broken rate"), 1.0, 9, 27), 9*w.rate) // up to 90 % of the short calls
		w.beside = append(w.beside, brokenRoute(failure, rate))
	case 1: // A hanging route with most of the calls needs Routes; see TestOthers.
		w.beside = append(w.beside, brokenRoute(hang, w.rate*oneOf(r("hanging"), 0.05, 0.1, 0.3)))
	case 2:
		w.beside = append(w.beside, flow{
			name: "broken job", fault: failure, traffic: batches, batchEvery: 20 * time.Second,
			rate: oneOf(r("job rate"), 1.0, 5), parallel: oneOf(r("job workers"), 0, 4),
		})
		limited = false // a batch would overload servers that are sized for the mean
	case 3:
		limited = true // otherwise expensive requests do no harm
		w.rate = oneOf(r("rate"), 10.0, 20)
		w.beside = append(w.beside, brokenRoute(expensive, w.rate*oneOf(r("expensive"), 0.01, 0.02, 0.05)))
	case 4:
		w.beside = []flow{slowCalls}
		w.traffic = oneOf(r("traffic"), steady, batches, workers)
		w.writes = oneOf(r("writes"), 0.3, 1)
		limited = limited && w.traffic != batches
	case 5:
		w.useLongBatches(oneOf(r("batch length"), 0.3, 0.6, 0.8))
		return w
	}
	if limited {
		needed := w.busyHandlers() / oneOf(r("utilization"), 0.3, 0.5, 0.7)
		w.handlers = 2 + int(math.Ceil(needed/float64(len(w.hosts()))))
	}
	return w
}

// useLongBatches replaces the calls by batches that keep all handlers busy for a share of the deadline.
func (w *world) useLongBatches(share float64) {
	const handlers = 8
	w.beside = nil
	w.handlers = handlers / len(w.hosts())
	w.shape = "uniform"
	w.median = w.deadline / 10
	w.timeout = 0
	w.traffic = batches
	w.batchEvery = 16 * time.Second
	size := math.Round(share * handlers * w.deadline.Seconds() / w.median.Seconds())
	w.rate = size / w.batchEvery.Seconds()
}
