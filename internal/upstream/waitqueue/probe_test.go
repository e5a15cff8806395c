package waitqueue

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestTimeOfTheNextProbe(t *testing.T) {
	pause := Failure{Reason: inspect.WaitUnavailable, Pause: 3 * sec}
	loaded := func(r *rig, c *Call) { r.setLoad(3); r.expected = 60 * ms }
	rules[time.Duration]{
		{"one per interval", unchanged, 250 * ms},
		{"a probe in flight in an outage", func(r *rig, c *Call) { r.outage(0) }, sec},
		{"a probe without a result keeps its lease", func(r *rig, c *Call) { r.outage(0); r.Done(r.now, c) }, sec},
		{"a failed probe does not", func(r *rig, c *Call) { r.fail(c) }, 250 * ms},
		{"the server asks the probe for a pause", func(r *rig, c *Call) { r.outage(0); r.Failed(r.now, c, pause) }, 3 * sec},
		{"it asks another call", func(r *rig, c *Call) { r.outage(0); r.fail(c); r.Failed(r.now, new(Call), pause) }, 250 * ms},
		{"it asks outside a confirmed outage", func(r *rig, c *Call) { r.Failed(r.now, c, pause) }, 250 * ms},
		{"a success ends the pause", func(r *rig, c *Call) { r.pausedTo = r.now + sec; r.succeed(nil, usual) }, 250 * ms},
		{"a success ends the lease", func(r *rig, c *Call) { r.succeed(nil, usual); r.outage(0) }, 250 * ms},
		{"another process sees a recovery", func(r *rig, c *Call) { r.outage(0); r.Failed(r.now, c, pause); r.Recovered(r.now) }, 100 * ms},
		{"a saturated server needs a quiet second", func(r *rig, c *Call) { r.saturate() }, sec},
		{"or longer if new calls are rare", func(r *rig, c *Call) { r.saturate(); r.newCallGap = sec }, restPeriod},
		{"unless a rate limit paces the calls", func(r *rig, c *Call) {
			r.saturate()
			r.join(c, Request{Paced: true})
			r.join(new(Call), Request{Swap: true})
		}, 250 * ms},
		{"eight latencies under load", loaded, 480 * ms},
		{"but at most a second", func(r *rig, c *Call) { loaded(r, c); r.expected = sec }, sec},
		{"a high latency alone is no load", func(r *rig, c *Call) { r.expected = sec }, 250 * ms},
		{"an outage overrides the load", func(r *rig, c *Call) { loaded(r, c); r.fail(c) }, 250 * ms},
		{"so does the concurrency limit", func(r *rig, c *Call) { loaded(r, c); r.join(c, Request{Reason: inspect.WaitConcurrencyLimit}) }, 250 * ms},
	}.check(t, (*rig).probeWith, func(r *rig, c *Call) time.Duration {
		r.join(new(Call), Request{Reason: inspect.WaitThrottled})
		for r.lastProbe == start && r.now < start+5*sec {
			r.advance(10 * ms)
		}
		return r.lastProbe - start
	})
}

func TestTickIsDueForTheNextProbe(t *testing.T) {
	rules[time.Duration]{
		{"at most one interval", func(r *rig, c *Call) { r.join(c, Request{ProbeAt: start + sec}) }, 250 * ms},
		{"the end of the interval", func(r *rig, c *Call) { r.nextProbe = start + 70*ms }, 70 * ms},
		{"the earliest end of a backoff", func(r *rig, c *Call) {
			for _, d := range []time.Duration{90 * ms, 30 * ms, 60 * ms} {
				r.add(Request{Reason: inspect.WaitUnavailable, ProbeAt: start + d})
			}
		}, 30 * ms},
	}.check(t, unchanged, func(r *rig, c *Call) time.Duration { return r.Tick(start) - start })
}

func TestBackoffEndsBeforeTheWait(t *testing.T) {
	rules[time.Duration]{
		{"before the outage becomes long", unchanged, 9750 * ms},
		{"before the call expires", func(r *rig, c *Call) { c.request.Until = start + sec }, 750 * ms},
		{"a short backoff stays", func(r *rig, c *Call) { c.request.ProbeAt = start + sec }, sec},
		{"a configured backoff stays", func(r *rig, c *Call) { c.request.MayHurry = false }, 20 * sec},
		{"an exempt call has time", func(r *rig, c *Call) { c.request.Exempt = true }, 20 * sec},
		{"it is cut short only once", func(r *rig, c *Call) { r.now += 9750 * ms }, 20 * sec},
	}.check(t, func(r *rig, c *Call) { r.outage(0); c.request = Request{MayHurry: true, ProbeAt: start + 20*sec} }, func(r *rig, c *Call) time.Duration {
		r.join(c, c.request)
		return c.request.ProbeAt - start
	})
}

// probes reports whether c is the next probe.
func (r *rig) probes(c *Call) bool {
	r.sendProbe(r.now)
	return c.Outcome() == Probe
}

func TestOlderOfTwoCallsProbes(t *testing.T) {
	stall := func(r *rig, c *Call) {
		r.Failed(r.now, c, Failure{Reason: inspect.WaitUnavailable, TimedOut: true})
		r.main.calls[1].request.Unrepeatable = true
	}
	rules[bool]{
		{"both are new", unchanged, true},
		{"it was sent before", func(r *rig, c *Call) { c.request.Resent = true }, false},
		{"it was sent, and its configured backoff is over", func(r *rig, c *Call) { c.request.Resent, c.request.Until = true, start+sec }, false},
		{"it may still be in the server's queue", stall, false},
		{"that was a second ago", func(r *rig, c *Call) { stall(r, c); r.now += sec }, true},
		{"it is new in a stall", func(r *rig, c *Call) { stall(r, new(Call)) }, true},
		{"too little time for a slow server", func(r *rig, c *Call) { c.request.Late, c.request.Deadline = true, start+sec; r.now += 300 * ms }, false},
		{"three quarters of its time are enough", func(r *rig, c *Call) { c.request.Late, c.request.Deadline = true, start+sec; r.now += 250 * ms }, true},
		{"so is a second", func(r *rig, c *Call) { c.request.Late, c.request.Deadline = true, start+5*sec; r.now += 4 * sec }, true},
		{"it has no deadline", func(r *rig, c *Call) { c.request.Late = true }, true},
		{"the server is not slow", func(r *rig, c *Call) { c.request.Deadline = start + sec; r.now += 300 * ms }, true},
		{"the other lane has its turn", func(r *rig, c *Call) {
			r.probeWith(new(Call))
			r.add(Request{Reason: inspect.WaitThrottled})
			r.now += sec
			r.unreached = true
		}, false},
	}.check(t, func(r *rig, c *Call) { r.join(c, Request{}); r.join(new(Call), Request{}) }, (*rig).probes)
}

func TestOldestCallProbesAClosedPort(t *testing.T) {
	rules[bool]{
		{"although it has failed", unchanged, true},
		{"not within a configured backoff", func(r *rig, c *Call) { c.request.ProbeAt = start + sec }, false},
		{"within a default backoff", func(r *rig, c *Call) { c.request.ProbeAt, c.request.MayHurry = start+sec, true }, true},
		{"not at the shared breaker", func(r *rig, c *Call) { r.gated = true }, false},
		{"not if the response would be late", func(r *rig, c *Call) { c.request.Deadline, r.expected = start+sec, sec }, false},
		{"a POST does not replace a GET", func(r *rig, c *Call) { c.request.Unrepeatable = true }, false},
		{"a POST replaces a POST", func(r *rig, c *Call) { c.request.Unrepeatable, r.main.calls[1].request.Unrepeatable = true, true }, true},
	}.check(t, func(r *rig, c *Call) {
		r.Failed(r.now, c, Failure{Reason: inspect.WaitUnavailable, Unreached: true})
		r.join(c, Request{})
		r.join(new(Call), Request{})
	}, (*rig).probes)
}

func TestCallThatYieldsItsProbeTakesOverTheBackoff(t *testing.T) {
	for backoff, want := range map[time.Duration]time.Duration{sec: sec, ms: DefaultProbeInterval} {
		r, due := newRig(), new(Call)
		r.join(new(Call), Request{MayHurry: true, ProbeAt: start + backoff, Until: start + sec})
		r.join(due, Request{})
		if r.probes(due) || due.request.ProbeAt != start+want {
			t.Errorf("backoff %v: the newer call may probe after %v, want %v", backoff, due.request.ProbeAt-start, want)
		}
	}
}
