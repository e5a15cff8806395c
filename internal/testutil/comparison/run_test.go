package comparison

import (
	"cmp"
	"context"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// A fleet starts the servers of a world, and returns a client for each replica.
type fleet func(*testing.T, world) []client

// A result describes the calls of one fleet in one run.
type result struct {
	calls, failed int
	early         int           // calls that began before the fault
	servedInFault int           // calls that succeeded while the fault lasted
	took          time.Duration // by all calls together
	lastError     error
	failedAt      map[int]int // failed calls by the second in which they began; the fault begins at 0
	slow          int         // successful calls that took longer than world.slowAfter
	slowAt        map[int]int // like failedAt
	misjudged     bool        // the library has avoided an endpoint without a cause, or switched without a fault
}

// record counts a call. Its times are relative to the start of the fault.
func (r *result) record(w world, began, ended time.Duration, err error) {
	r.calls++
	r.took += ended - began
	if began < 0 {
		r.early++
	}
	second := int(math.Floor(began.Seconds()))
	if err != nil {
		r.failed++
		r.failedAt[second]++
		r.lastError = err
		return
	}
	if w.inFault(ended) {
		r.servedInFault++
	}
	if w.slowAfter > 0 && ended-began > w.slowAfter {
		r.slow++
		r.slowAt[second]++
	}
}

func (r result) failedShare() float64 { return float64(r.failed) / float64(max(r.calls, 1)) }

// losesMoreThan allows for two calls, two standard deviations, and one call in a hundred.
func (r result) losesMoreThan(other result) bool {
	return float64(r.failed-other.failed) > 2+2*math.Sqrt(float64(r.failed+other.failed))+0.01*float64(r.calls)
}

// addSinceFault adds the counts of those calls of another result that began with the fault or later.
func (r *result) addSinceFault(other result) {
	other = other.sinceFault()
	r.calls += other.calls
	r.failed += other.failed
}

// sinceFault returns the result with the counts of the calls that began with the fault or later.
func (r result) sinceFault() result {
	count := func(bySecond map[int]int) (sum int) {
		for second, n := range bySecond {
			if second >= 0 {
				sum += n
			}
		}
		return sum
	}
	r.calls -= r.early
	r.early = 0
	r.failed = count(r.failedAt)
	r.slow = count(r.slowAt)
	return r
}

func (r result) meanLatency() time.Duration {
	return (r.took / time.Duration(r.calls)).Round(time.Millisecond)
}

// run runs a world in virtual time. The result omits the calls of its past.
func run(t *testing.T, w world, start fleet) (r result) {
	inVirtualTime(t, func(t *testing.T) {
		clients := start(t, w)
		var earlier sync.WaitGroup
		earlier.Go(func() { drivePast(w, clients) })
		time.Sleep(w.past.length())
		r = drive(w, clients)
		earlier.Wait()
	})
	return r
}

func inVirtualTime(t *testing.T, test func(*testing.T)) {
	virtualtime.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // memberlist's goroutines end when they time out
		test(t)
	})
}

// runSimple returns the result of the simple client with its best tuning.
func runSimple(t *testing.T, w world) (best result) {
	for i, tune := range tunings(w) {
		if r := run(t, w, tune.fleet); i == 0 || r.failed < best.failed {
			best = r
		}
		if best.failed == 0 {
			break
		}
	}
	return best
}

// drive makes the calls of a world, which are the same for every fleet. The result omits the calls
// of broken flows, and those of callers that mean to leave, even if they end before that.
func drive(w world, clients []client) result {
	var (
		mu    sync.Mutex
		flows sync.WaitGroup
	)
	r := result{failedAt: map[int]int{}, slowAt: map[int]int{}}
	for n := range len(w.beside) + 1 {
		record := func(began, ended time.Duration, err error) {
			if w.flowFault(n) != none {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			r.record(w, began, ended, err)
		}
		flows.Go(func() { driveFlow(w.asFlow(n), clients, record) })
	}
	flows.Wait()
	return r
}

func (w world) callContext() (context.Context, context.CancelFunc) {
	if w.deadline == 0 {
		return context.WithCancel(context.Background())
	}
	return context.WithTimeout(context.Background(), w.deadline)
}

// driveFlow makes the calls of one flow, and records those whose callers stay.
func driveFlow(w world, clients []client, record func(began, ended time.Duration, err error)) {
	var inFlight sync.WaitGroup
	random, departures := stream(w.seed, "calls"), stream(w.seed, "departures")
	faultBegins := time.Now().Add(w.before)
	interval := cmp.Or(w.batchEvery, batchInterval)
	parallel := cmp.Or(w.parallel, w.calls())
	var ownWork time.Duration // what a worker does between two calls
	if w.traffic == workers {
		parallel = int(math.Ceil(w.rate * w.median.Seconds()))
		ownWork = seconds(float64(parallel)/w.rate) - w.median
	}
	pool := make(chan struct{}, parallel)
	time.Sleep(seconds(random.Float64()))
	for n := range w.calls() {
		switch w.traffic {
		case steady:
			time.Sleep(seconds(random.ExpFloat64() / w.rateAt(time.Since(faultBegins))))
		case batches:
			if n > 0 && n%int(w.rate*interval.Seconds()) == 0 {
				time.Sleep(interval)
			}
		}
		pool <- struct{}{}
		call, op := oneOf(random, clients...), operation{action: read, flow: w.flow}
		if random.Float64() < w.writes {
			op.action = write
		}
		if w.flowOf(w.flow).streams > 0 {
			op.action = watch
		}
		leaveAfter := w.leaveAfter(departures)
		inFlight.Go(func() {
			ctx, cancel := w.callContext()
			defer cancel()
			if leaveAfter > 0 {
				defer time.AfterFunc(leaveAfter, cancel).Stop()
			}
			began := time.Since(faultBegins)
			err := call(ctx, op)
			if leaveAfter == 0 {
				record(began, time.Since(faultBegins), err)
			}
			time.Sleep(ownWork)
			<-pool
		})
	}
	inFlight.Wait()
}
