package peers

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/failsafe-go/failsafe-go/budget"
	"github.com/failsafe-go/failsafe-go/circuitbreaker"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/simbreaker"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// middle is a random source that produces no jitter.
type middle struct{}

func (middle) Uint64() uint64 { return 1 << 52 }

// TestFailsafeIsFailsafe runs the model's breaker and the library's on the same random traces.
func TestFailsafeIsFailsafe(t *testing.T) {
	states := map[simbreaker.State]circuitbreaker.State{
		simbreaker.Closed: circuitbreaker.ClosedState, simbreaker.HalfOpen: circuitbreaker.HalfOpenState, simbreaker.Open: circuitbreaker.OpenState,
	}
	changes := 0
	for seed := range uint64(300) {
		virtualtime.Test(t, func(t *testing.T) {
			r, begin := rand.New(rand.NewPCG(seed, 0)), time.Now()
			pauses := []time.Duration{0, 0, 0, time.Millisecond, 300 * time.Millisecond, time.Second, failsafeOpen, 10 * time.Second}
			var ours failsafeBreaker
			theirs := circuitbreaker.NewBuilder[any]().
				WithFailureRateThreshold(.5, 10, 10*time.Second).WithDelay(failsafeOpen).WithSuccessThreshold(3).Build()
			bad, flying, was := r.Float64(), 0, ours.state
			for i := range 600 {
				now := time.Since(begin)
				switch {
				case flying == 0 || r.IntN(2) == 0:
					goes := ours.admits(now)
					if got := theirs.TryAcquirePermit(); got != goes {
						t.Fatalf("seed %d, step %d: ours lets it go: %v, failsafe-go: %v", seed, i, goes, got)
					}
					if goes {
						flying++
					}
				case r.Float64() < bad:
					flying--
					ours.count(now, sim.TimedOut, rand.New(middle{}))
					theirs.RecordFailure()
				default:
					flying--
					ours.count(now, sim.OK, rand.New(middle{}))
					theirs.RecordSuccess()
				}
				if states[ours.state] != theirs.State() {
					t.Fatalf("seed %d, step %d: ours is %v, failsafe-go %v", seed, i, ours.state, theirs.State())
				}
				if ours.state != was {
					changes++
				}
				was = ours.state
				time.Sleep(pauses[r.IntN(len(pauses))]) // in the bubble's time
			}
		})
	}
	if changes < 1000 {
		t.Errorf("%d changes of state: they do not test much", changes)
	}
}

// TestFailsafeRounds checks that 50 failures of 101 count as half, as in the library.
func TestFailsafeRounds(t *testing.T) {
	var ours failsafeBreaker
	theirs := circuitbreaker.NewBuilder[any]().WithFailureRateThreshold(.5, 10, time.Hour).Build()
	times(51, func() { ours.count(sim.Start, sim.OK, rand.New(middle{})); theirs.RecordSuccess() })
	times(49, func() { ours.count(sim.Start, sim.Failed, rand.New(middle{})); theirs.RecordFailure() })
	if ours.state != simbreaker.Closed || !theirs.IsClosed() {
		t.Errorf("after 49 failures ours is %v, failsafe-go %v", ours.state, theirs.State())
	}
	ours.count(sim.Start, sim.Failed, rand.New(middle{}))
	theirs.RecordFailure()
	if ours.state != simbreaker.Open || !theirs.IsOpen() {
		t.Errorf("after 50 failures ours is %v, failsafe-go %v", ours.state, theirs.State())
	}
}

// TestFailsafeBudget checks that the model retries as many concurrent failures as the library, and
// that its in-flight count returns to zero.
func TestFailsafeBudget(t *testing.T) {
	for _, calls := range []int{1, 3, 9, 50} {
		c := newFailsafe(sim.Start, env(1)).(*failsafe)
		theirs := budget.New().(interface {
			RecordExecution()
			ReleaseExecution()
			TryAcquirePermit() bool
		})
		times(calls, func() {
			theirs.RecordExecution()
			if !c.Admit(sim.Start, &sim.Attempt{N: 1}) {
				t.Fatal("a first attempt is refused")
			}
		})
		retried := 0
		for range calls {
			again := &sim.Attempt{N: 2}
			goes := c.Admit(sim.Start, again)
			if got := theirs.TryAcquirePermit(); got != goes {
				t.Fatalf("%d calls, %d retried: another is %v, by failsafe-go %v", calls, retried, goes, got)
			}
			if goes {
				retried++
			} else {
				theirs.ReleaseExecution()
			}
		}
		times(retried, func() { c.End(sim.Start, &sim.Attempt{N: 2}, sim.OK, 0) })
		if c.inFlight != 0 || c.retries != 0 {
			t.Errorf("%d calls and %d retries stay under way of %d", c.inFlight, c.retries, calls)
		}
	}
}

// TestFailsafeElsewhere checks that calls skip endpoints with an open breaker, and end if none is
// left.
func TestFailsafeElsewhere(t *testing.T) {
	c := newFailsafe(sim.Start, env(2))
	for host := range 2 {
		if got := to(c, sim.Start, sim.OK); got != host {
			t.Fatalf("the call goes to %d, not %d", got, host)
		}
		serve(c, sim.Start, host, 9, sim.GivenUp)
	}
	if goes(c, sim.Start, sim.OK) {
		t.Error("a call is sent although both breakers are open")
	}
	if c.(*failsafe).inFlight != 0 {
		t.Error("refused calls stay under way")
	}
}
