package aggregator

import (
	"testing"
	"time"
)

// These tests check that an incident which is long over does not change the response to the next.

const rest = 10 * time.Minute

// failuresUntilOpen repeats a tick of failures, and returns how many the endpoint gets before the
// shared breaker opens.
func (f *fleet) failuresUntilOpen(s saw) (n int) {
	for deadline := f.now + time.Minute; !f.Outage.Down() && f.now < deadline; {
		f.tick(s)
		n += len(f.rows) * int(s.fast+s.slow)
	}
	return n
}

func TestOldFailuresDoNotDelayTheBreakerOfAStandby(t *testing.T) {
	after := func(past saw) int {
		f := working().run(10*sec, past)
		f.run(rest, saw{}) // Members report a standby even if they do not call it.
		return f.failuresUntilOpen(saw{fast: 1})
	}
	if got, want := after(saw{ok: 1, fast: 9}), after(saw{ok: 10}); got > want {
		t.Errorf("the breaker opens after %d failures, and after %d without that past", got, want)
	}
}

func TestOldFastResponsesDoNotDelayTheBreaker(t *testing.T) {
	after := func(past saw) int {
		f := working().run(10*sec, past).run(rest, saw{ok: 10})
		return f.failuresUntilOpen(saw{slow: 10})
	}
	// An endpoint that has lost its data, for example, responds at once with 404.
	if got, want := after(saw{ok: 10, latency: 5 * ms}), after(saw{ok: 10}); got > want {
		t.Errorf("the breaker opens after %d timeouts, and after %d without that past", got, want)
	}
}

func TestBaselineDoesNotFollowALongOverload(t *testing.T) {
	f := working()
	for latency := 200 * ms; latency < 700*ms; latency += 50 * ms {
		f.tick(saw{ok: 10, latency: latency})
	}
	f.run(rest, saw{ok: 10, withheld: 10, inFlight: 26, latency: 650 * ms})
	if got := f.agg.controller.baseline; !matches(got, 0.2) {
		t.Errorf("the baseline is %.2f s, want 0.2 s", got)
	}
}
