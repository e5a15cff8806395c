package aggregator_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// afterOutage returns a bench whose five members have seen the load before for 10 s, and then the
// load during for 3 s.
func afterOutage(t *testing.T, before, during load) *bench {
	b := newBench(t, 5)
	for range 40 {
		b.tick(before)
	}
	for range 12 {
		b.tick(during)
	}
	if !b.d.Outage.Down() {
		t.Fatal("the shared breaker has not opened")
	}
	return b
}

// Retries raise the attempts during an outage and bring no successes, as at a server that sheds load.
func TestRecoveryIsNotLoadShedding(t *testing.T) {
	b := afterOutage(t, load{ok: 1, latency: healthy}, load{fast: 6})
	if d := b.tick(load{ok: 2, fast: 1, latency: healthy}); d.Mode == inspect.RetryNone || d.Back > 0 {
		t.Errorf("the recovery has retry mode %v and shed ratio %.2f", d.Mode, d.Back.Float())
	}
}

func TestAdmissionAfterAStall(t *testing.T) {
	for name, test := range map[string]struct {
		latency   time.Duration
		witnesses int
		admitsAll bool
	}{
		"no queue":    {healthy, 2, true},
		"queue":       {300 * time.Millisecond, 2, false},
		"one witness": {healthy, 1, false},
	} {
		b := afterOutage(t, load{ok: 2, latency: healthy}, load{slow: 2})
		loads := []load{{dimmed: 2}, {dimmed: 2}, {dimmed: 2}}
		for i := range test.witnesses {
			loads[i] = load{ok: 1, dimmed: 1, latency: test.latency}
		}
		if d := b.tick(loads...); (d.AdmitRatio == model.AdmitAll) != test.admitsAll {
			t.Errorf("%s: the admit ratio is %.2f", name, d.AdmitRatio.Float())
		}
	}
}

func TestCheapRequestsGetMoreProbesInAStall(t *testing.T) {
	chance := func(latency time.Duration) float64 {
		return afterOutage(t, load{ok: 1, latency: latency}, load{slow: 1}).d.Outage.ProbeChance.Float()
	}
	if cheap, costly := chance(healthy), chance(200*time.Millisecond); cheap < 1.5*costly {
		t.Errorf("the probe chance is %.3f for cheap requests, and %.3f for costly ones", cheap, costly)
	}
}

// The pool ignores a single reporter's success while others time out, but the breaker closes on it.
// Admission control must then let through enough calls to confirm the recovery.
func TestLoneSuccessRaisesTheAdmitRatio(t *testing.T) {
	b := afterOutage(t, load{ok: 1, latency: healthy}, load{slow: 1})
	stalled := b.d.AdmitRatio.Float()
	if d := b.tick(load{ok: 1, latency: healthy}, load{slow: 1}); d.Outage.Down() {
		t.Fatal("the shared breaker has not closed")
	}
	if got := b.tick(load{dimmed: 1}).AdmitRatio.Float(); got < 2*stalled {
		t.Errorf("the admit ratio is %.2f after a success, and was %.2f before", got, stalled)
	}
}
