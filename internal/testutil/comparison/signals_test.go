package comparison

import (
	"context"
	"errors"
	"flag"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var signals = flag.Uint64("signals", testenv.Size[uint64](7, 35), "the number of worlds in TestSignals")

// TestSignals is like TestWorlds where the signs of an endpoint's health are easy to misread.
func TestSignals(t *testing.T) { compareWorlds(t, drawSignals, "signals", *signals) }

// drawSignals gives the service and the callers of draw another fault. The kinds are taken in turn,
// so that any seven consecutive seeds have all of them.
func drawSignals(seed uint64) world {
	r := func(dimension string) *rand.Rand { return stream(seed, "signals "+dimension) }
	w := draw(seed)
	w.rate = min(w.rate, 30) // each call costs CPU time
	w.topology = oneOf(r("topology"), single, standby, standby, otherZone, pods, pods)
	w.fault = oneOf(r("fault"), none, none, refused, unavailable, hang)
	w.before = 20 * time.Second
	w.lasts = oneOf(r("lasts"), shortOutage, time.Minute, time.Minute, time.Minute)
	w.after = 15 * time.Second
	w.leaving = oneOf(r("leaving"), 0, 0, 0.1)
	endpoints := len(w.hosts())
	badChecks := oneOf(r("bad checks"), 1, max(endpoints-1, 1), endpoints)

	switch seed % 7 {
	case 0:
		w.fault = throttled
		w.retryAfter = oneOf(r("Retry-After"), time.Second, 5*time.Second, 30*time.Second)
	case 1:
		w.fault = cut
	case 2:
		w.check = wrongCheck
		w.badChecks = badChecks
	case 3:
		w.check = slowCheck
		w.badChecks = badChecks
	case 4:
		w.check = unusableCheck
		w.badChecks = endpoints
	case 5:
		w.leaving = oneOf(r("many leaving"), 0.3, 0.6)
	case 6: // All pods work, and the only one that passes its check cannot serve all calls.
		w.fault = none
		w.topology = pods
		w.traffic = steady
		w.check = oneOf(r("check"), wrongCheck, slowCheck)
		w.badChecks = len(w.hosts()) - 1
		w.handlers = oneOf(r("handlers"), 2, 4)
		w.median = oneOf(r("median"), 200*time.Millisecond, 400*time.Millisecond)
		w.shape = "uniform"
		w.rate = math.Round(1.5 * float64(w.handlers) / w.median.Seconds())
		w.timeout = oneOf(r("timeout"), 0, 2*time.Second)
	}
	if !w.hasStandby() {
		w.distance = 0
	}
	if w.topology == single && w.fault.isOutage() {
		w.lasts = shortOutage // no client can save the calls of a long outage
	}
	return w
}

// checkAt returns how the health check of the n-th endpoint behaves.
func (w world) checkAt(n int) healthCheck {
	if w.badChecks > 0 && n >= w.badChecks {
		return deepCheck
	}
	return w.check
}

// leaveAfter draws when a caller cancels its call, or returns zero if it stays. The times range from
// before an error can arrive to well after the usual response.
func (w world) leaveAfter(r *rand.Rand) time.Duration {
	if r.Float64() >= w.leaving {
		return 0
	}
	return seconds(logUniform(r, roundTrip.Seconds()/2, 4*w.median.Seconds()))
}

func hasLeft(ctx context.Context) bool { return errors.Is(ctx.Err(), context.Canceled) }
