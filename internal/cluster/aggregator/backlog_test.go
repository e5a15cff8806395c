package aggregator_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// quiet is a tick of a member that makes four calls a second.
var quiet = load{ok: 1, latency: 100 * time.Millisecond}

const recoveredBacklog = 300

func (b *bench) setBacklog(each uint64) {
	for _, m := range b.members {
		m.row.Flow.Backlog = each
	}
}

// recovered returns ten quiet members, with 40 calls a second in all, whose breaker has just closed.
func recovered(t *testing.T) *bench {
	b := newBench(t, 10)
	b.ticks(40, quiet)
	b.setBacklog(recoveredBacklog / 10)
	b.ticks(12, load{fast: 1})
	b.tick(quiet)
	if b.d.Outage.State != model.Recovering {
		t.Fatalf("the breaker has not closed: %+v", b.d)
	}
	return b
}

func TestReleaseRateFollowsTheEndpoint(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		ticks       int
		load        load
		least, most float64 // waiting calls a second
	}{
		"before any feedback":        {0, load{}, 15, 25},
		"idle workers":               {4, quiet, 70, 90},
		"an unused rate stays":       {40, quiet, 70, 90},
		"a little slower":            {4, load{ok: 1, latency: 160 * ms}, 15, 25},
		"a full server that rejects": {4, load{ok: 1, fast: 1, latency: 180 * ms}, 1, 10},
		"timeouts":                   {1, load{slow: 1}, 1, 5},
	} {
		b := recovered(t)
		b.ticks(c.ticks, c.load)
		if rate := b.d.ReleaseRate * recoveredBacklog; rate < c.least || rate > c.most {
			t.Errorf("%s: %.1f calls a second are released, want %v to %v", name, rate, c.least, c.most)
		}
	}
}

// Long polls report no success, and do not count as in flight.
func TestReleaseRateGrowsWithLongPolls(t *testing.T) {
	for name, c := range map[string]struct {
		members     int    // that open long polls
		each        uint64 // in a tick
		least, most float64
	}{
		"at all members":       {10, 2, 250, 350},
		"a false claim of one": {1, 10_000, 70, 200},
	} {
		b := recovered(t)
		for range 8 {
			for _, m := range b.members[:c.members] {
				m.row.Flow.Sent += c.each
			}
			b.tick(quiet)
		}
		if rate := b.d.ReleaseRate * recoveredBacklog; rate < c.least || rate > c.most {
			t.Errorf("%s: %.1f calls a second are released, want %v to %v", name, rate, c.least, c.most)
		}
	}
}

func TestPacingEndsWithTheBacklog(t *testing.T) {
	b := recovered(t)
	b.setBacklog(0)
	b.ticks(16, quiet)
	if b.d.ReleaseRate != 0 {
		t.Errorf("the release rate is still %v", b.d.ReleaseRate)
	}
}

// At a slow endpoint, timeouts would fill the backlog faster than the pacer releases it.
func TestPacingEndsIfTimeoutsAreTheTailOfTheLatency(t *testing.T) {
	for name, test := range map[string]struct {
		load  load
		paced bool
	}{
		"slow with timeouts":    {load{ok: 4, slow: 1, latency: slowLatency}, false},
		"slow without timeouts": {load{ok: 4, latency: slowLatency}, true},
		"fast with timeouts":    {load{ok: 4, slow: 1, latency: healthy}, true},
	} {
		b := newBench(t, 10)
		b.setBacklog(30)
		b.ticks(12, load{fast: 1}) // Pacing begins after this outage.
		b.ticks(40, test.load)
		if paced := b.d.ReleaseRate > 0; paced != test.paced {
			t.Errorf("%s: the release rate is %v; paced: %v, want %v", name, b.d.ReleaseRate, paced, test.paced)
		}
	}
}

func TestOneFalseBacklogStarvesNoMember(t *testing.T) {
	honest, lying := recovered(t), recovered(t)
	lying.members[0].row.Flow.Backlog = 1 << 40
	want, got := honest.tick(quiet).ReleaseRate, lying.tick(quiet).ReleaseRate
	if got < want/2 {
		t.Errorf("the release rate falls from %v to %v", want, got)
	}
}

func TestStepInLatencyIsNoOverload(t *testing.T) {
	b := newBench(t, 10)
	b.ticks(40, quiet)
	for range 40 {
		b.tick(load{ok: 1, latency: 650 * time.Millisecond})
		if b.d.AdmitRatio < model.AdmitAll {
			t.Fatalf("the admit ratio is %.2f", b.d.AdmitRatio.Float())
		}
	}
}

func TestRetriesAreBannedOnlyAtAStrainedEndpoint(t *testing.T) {
	for latency, want := range map[time.Duration]inspect.RetryMode{healthy: inspect.RetryAll, 3 * healthy: inspect.RetryNone} {
		b := newBench(t, 4)
		b.ticks(40, well)
		for range 40 {
			rejected := 70
			if b.d.Mode == inspect.RetryNone {
				rejected = 30
			}
			b.tick(load{ok: 50, fast: rejected, latency: latency})
		}
		if b.d.Mode != want {
			t.Errorf("at a latency of %v the retry mode is %v, want %v", latency, b.d.Mode, want)
		}
	}
}
