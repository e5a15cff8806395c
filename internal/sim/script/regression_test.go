package script_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/sim/script"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// In this history a member that had rarely called a dead endpoint suddenly sends it a burst. It must
// keep following the shared circuit breaker, whether or not it has had its turn to probe.
func TestBurstDuringSharedOutageIsRejected(t *testing.T) {
	if _, err := attempt(script.Random(246)); err != nil {
		t.Error(err)
	}
}

// In these histories a server pauses for 0.4 s every 3 s. The queue that a pause leaves drains by
// itself, so the cluster must not throttle calls.
func TestPauseIsNotOverload(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, seed := range []uint64{2610, 2825, 3019} {
		if _, err := attempt(script.Random(seed)); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// In this history only one aggregator sees a stall, for one tick. It must forget that, or it would
// later raise the admit ratio as it does after a stall.
func TestUnconfirmedStallIsForgotten(t *testing.T) {
	if _, err := attempt(script.Random(987)); err != nil {
		t.Error(err)
	}
}

// In this history one successful probe closes the shared breaker, while admission control still waits
// for a second one. Members must not take that verdict for an outage, and send almost nothing.
func TestClosedBreakerIsNotTakenForAnOutage(t *testing.T) {
	if _, err := attempt(script.Random(1287)); err != nil {
		t.Error(err)
	}
}
