package waitqueue

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// tooLate returns a queue that has just skipped a call, because responses take longer than it has left.
func tooLate(resent bool) (*rig, *Call) {
	r := newRig()
	c, _ := r.add(Request{Reason: inspect.WaitConcurrencyLimit, Late: true, Resent: resent, Deadline: r.now + 2*time.Second})
	r.succeed(nil, 6*time.Second)
	return r, c
}

func TestSetAsideUntilLatencyHalves(t *testing.T) {
	r, c := tooLate(false)
	r.succeed(nil, 500*ms)
	if !c.waiting || r.Ahead() != 0 || r.Len() != 1 {
		t.Fatalf("outcome %d, with %d of %d calls ahead; want a call that waits without precedence", c.outcome, r.Ahead(), r.Len())
	}
	r.succeed(nil, usual)
	if c.outcome != Released {
		t.Errorf("outcome %d, want Released", c.outcome)
	}
}

func TestSetAsideCallExpires(t *testing.T) {
	r, c := tooLate(false)
	r.Expire(c)
	if c.outcome != Expired || r.Len() != 0 {
		t.Errorf("outcome %d with %d calls left, want Expired and none", c.outcome, r.Len())
	}
}

func TestSetAsideOnlyUnsentCalls(t *testing.T) {
	_, c := tooLate(true)
	if c.outcome != Expired {
		t.Errorf("outcome %d, want Expired", c.outcome)
	}
}

// The response that ends an outage began before it ended, so the queue expects no latency from it.
func TestSetAsideWhileLatencyIsRaised(t *testing.T) {
	const raised = 4 * sec
	for name, c := range map[string]struct {
		left, latency time.Duration
		want          Outcome
	}{
		"the latency stays high":   {left: 3 * sec, latency: raised},
		"it has not quite halved":  {left: 3 * sec, latency: raised / 2},
		"it has halved":            {left: 3 * sec, latency: raised/2 - ms, want: Released},
		"the call has enough time": {left: 5 * sec, latency: raised, want: Released},
	} {
		r := newRig()
		call, _ := r.add(Request{Reason: inspect.WaitConcurrencyLimit, Deadline: r.now + c.left, RaisedLatency: raised})
		r.markDown(r.now-sec, r.MaxOutage)
		r.succeed(nil, raised)
		r.succeed(nil, c.latency)
		if call.outcome != c.want {
			t.Errorf("%s: outcome %d, want %d", name, call.outcome, c.want)
		}
	}
}

func TestCallsThatASuccessReleases(t *testing.T) {
	full := func(r *rig, last Request) {
		last.Resent = true
		r.join(new(Call), last)
		r.main.inFlight = 10
	}
	rules[int]{
		{"at most two", func(r *rig, c *Call) { r.main.size = 10 }, 2},
		{"none if the window is full", func(r *rig, c *Call) { full(r, Request{}) }, 0},
		{"the concurrency limit replaces the window", func(r *rig, c *Call) { full(r, Request{Reason: inspect.WaitConcurrencyLimit}) }, 2},
		{"but not for a backlog", func(r *rig, c *Call) { full(r, Request{Reason: inspect.WaitConcurrencyLimit}); r.main.rate = 1 }, 0},
		{"a rate limit does not", func(r *rig, c *Call) { full(r, Request{Reason: inspect.WaitConcurrencyLimit, Paced: true}) }, 0},
		{"none at a saturated server", func(r *rig, c *Call) { r.saturate() }, 0},
		{"until it has served many in a row", func(r *rig, c *Call) { r.saturate(); r.streak = recoveredStreak }, 2},
		{"the last throttled call releases the main lane", func(r *rig, c *Call) {
			r.join(c, Request{Reason: inspect.WaitThrottled})
			r.startProbe(r.now, c)
			r.TakeWoken()
		}, 2},
	}.check(t, func(r *rig, c *Call) {
		r.probeWith(c)
		for range 5 {
			r.join(new(Call), Request{})
		}
	}, func(r *rig, c *Call) int { return len(r.succeed(c, usual)) })
}

func TestSlowCallsAreReleasedByTime(t *testing.T) {
	slow := func(r *rig, c *Call) { r.Succeeded(r.now, c, Success{Latency: sec, Median: sec}) }
	// The probe c is a long poll. Other calls succeed at once, and then each second.
	besideOthers := func(r *rig, c *Call, successes int) {
		r.fail(c)
		r.now += sec
		r.probeWith(c)
		for range successes {
			r.succeed(nil, usual)
			r.now += sec
		}
		r.main.size = 0
	}
	rules[[3]int]{
		{"they double with each interval", slow, [3]int{2, 4, 8}},
		{"a probe that no longer fails fast starts that", func(r *rig, c *Call) { r.fail(c); r.probeWith(c); r.now += sec }, [3]int{1, 2, 4}},
		{"up to twice the usual concurrency", func(r *rig, c *Call) { slow(r, c); r.main.rate = 2 }, [3]int{2, 2, 0}},
		{"until an attempt fails", func(r *rig, c *Call) { slow(r, c); r.fail(c) }, [3]int{}},
		{"or is rejected", func(r *rig, c *Call) { slow(r, c); r.add(Request{Reason: inspect.WaitConcurrencyLimit}) }, [3]int{}},
		{"a rate limit only takes off what it has rejected", func(r *rig, c *Call) {
			slow(r, c)
			r.ramp = 6
			r.add(Request{Reason: inspect.WaitConcurrencyLimit, Paced: true})
		}, [3]int{4, 8, 16}},
		{"a probe stays in flight while other calls succeed", func(r *rig, c *Call) { besideOthers(r, c, 2) }, [3]int{1, 2, 4}},
		{"not while their latency rises", func(r *rig, c *Call) { besideOthers(r, c, 2); r.succeed(nil, 5*usual) }, [3]int{}},
		{"not if the server has responded only once", func(r *rig, c *Call) { besideOthers(r, c, 1) }, [3]int{}},
		{"not fast calls", func(r *rig, c *Call) { r.succeed(c, usual) }, [3]int{}},
		{"not calls that load has slowed", func(r *rig, c *Call) { r.succeed(c, sec) }, [3]int{}},
		{"not at the concurrency limit", func(r *rig, c *Call) { r.limited = true; slow(r, c) }, [3]int{}},
		{"not after the success of a new call", func(r *rig, c *Call) { slow(r, nil) }, [3]int{}},
	}.check(t, func(r *rig, c *Call) {
		r.probeWith(c)
		for range 50 {
			r.join(new(Call), Request{})
		}
	}, func(r *rig, c *Call) (released [3]int) {
		r.TakeWoken()
		r.pausedTo = r.now + time.Hour // This keeps probes out.
		for i := range released {
			released[i] = len(r.advance(DefaultProbeInterval))
		}
		return released
	})
}

func TestUrgent(t *testing.T) {
	rules[bool]{
		{"it has used half of its time", unchanged, true},
		{"it has used less", func(r *rig, c *Call) { r.now -= ms }, false},
		{"its deadline is later than its wait", func(r *rig, c *Call) { c.request.ByDeadline = false }, false},
		{"the new call has less time left", func(r *rig, c *Call) { c.due = r.now + 2*time.Hour }, false},
		{"the service is down", func(r *rig, c *Call) { r.outage(0) }, false},
		{"the concurrency limit paces the calls", func(r *rig, c *Call) { r.limited = true }, false},
		{"no call waits", func(r *rig, c *Call) { r.close() }, false},
	}.check(t, func(r *rig, c *Call) { r.join(c, Request{ByDeadline: true}); r.now += 30 * sec }, func(r *rig, c *Call) bool { return r.Urgent(r.now, time.Hour) })
}

func TestNewCallGivesItsTurn(t *testing.T) {
	rules[bool]{
		{"when it asks to", func(r *rig, c *Call) { r.join(new(Call), Request{Swap: true}) }, true},
		{"when it has left a slot to waiting calls", func(r *rig, c *Call) { r.add(Request{Reason: inspect.WaitConcurrencyLimit}) }, true},
		{"not while nothing succeeds", func(r *rig, c *Call) { r.now += sec; r.add(Request{Reason: inspect.WaitConcurrencyLimit}) }, false},
		{"not if it was sent", func(r *rig, c *Call) { r.add(Request{Reason: inspect.WaitConcurrencyLimit, Resent: true}) }, false},
		{"not if it has waited before", func(r *rig, c *Call) {
			r.join(&Call{arrival: 9, since: r.now}, Request{Reason: inspect.WaitConcurrencyLimit})
		}, false},
		{"not at an open breaker", func(r *rig, c *Call) { r.add(Request{Reason: inspect.WaitUnavailable}) }, false},
	}.check(t, func(r *rig, c *Call) { r.succeed(nil, usual); r.join(c, Request{Reason: inspect.WaitConcurrencyLimit}) }, func(r *rig, c *Call) bool {
		return c.Outcome() == Released && r.main.inFlight == 0 // The exchange adds no load.
	})
}

func TestCallsAheadOfANewOne(t *testing.T) {
	rules[int]{
		{"an unsent call", func(r *rig, c *Call) { r.join(c, Request{}) }, 1},
		{"a retry that waits for a slot", func(r *rig, c *Call) { r.join(c, Request{Reason: inspect.WaitConcurrencyLimit, Resent: true}) }, 1},
		{"a call that has failed", func(r *rig, c *Call) { r.join(c, Request{Resent: true}) }, 0},
		{"a suspect call", func(r *rig, c *Call) { c.suspect = true; r.join(c, Request{}) }, 0},
		{"a call without a timeout", func(r *rig, c *Call) { r.join(c, Request{NewestFirst: true}) }, 0},
		{"an unsent call after a failed one has left", func(r *rig, c *Call) { r.join(c, Request{Resent: true}); r.close(); r.join(new(Call), Request{}) }, 1},
	}.check(t, unchanged, func(r *rig, c *Call) int { return r.Ahead() })
}

func TestCallThatIsSetAside(t *testing.T) {
	for _, tc := range []struct {
		name  string
		event func(*rig)
		want  Outcome
	}{
		{"Flush releases it", (*rig).Flush, Released},
		{"a long outage evicts it", func(r *rig) { r.outage(10 * sec); r.Tick(r.now) }, Evicted},
		{"fast responses release it", func(r *rig) { r.succeed(nil, ms); r.succeed(nil, ms) }, Released},
	} {
		r, c := tooLate(false)
		paused, _ := r.add(Request{Reason: inspect.WaitConcurrencyLimit, NotBefore: r.now + 30*sec})
		if tc.event(r); c.outcome != tc.want || !paused.waiting {
			t.Errorf("%s: outcome %d, and %d for a call in a pause; want %d and none", tc.name, c.outcome, paused.outcome, tc.want)
		}
	}
}

func TestReleasedCallIsUrgentInItsLastSecond(t *testing.T) {
	for left, want := range map[time.Duration]bool{sec: true, sec + ms: false} {
		if c := (Call{request: Request{Until: start + left}}); c.Urgent(start) != want {
			t.Errorf("with %v left, Urgent = %v, want %v", left, !want, want)
		}
	}
}
