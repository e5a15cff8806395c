package waitqueue

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// waitWith queues a call that has the given time until its deadline.
func (r *rig) waitWith(c *Call, left time.Duration) { r.join(c, Request{Deadline: r.now + left}) }

// timeOut lets a call of 5 s wait until it has the given time left, sends it, and lets it use up that time.
func (r *rig) timeOut(c *Call, left time.Duration) {
	r.waitWith(c, 5*sec)
	r.now += 5*sec - left
	r.startProbe(r.now, c)
	r.now += left
	r.Failed(r.now, c, Failure{Reason: inspect.WaitUnavailable, TimedOut: true})
	r.TakeWoken()
}

func TestSuspectedLatency(t *testing.T) {
	sendLate := func(r *rig, c *Call) {
		r.waitWith(c, 5*sec)
		r.now += 4 * sec
		r.startProbe(r.now, c)
	}
	rules[time.Duration]{
		{"half as much again as a call had that ran out of time", func(r *rig, c *Call) { r.timeOut(c, 2*sec) }, 3 * sec},
		{"at most what a new call has", func(r *rig, c *Call) { r.timeOut(c, 4*sec) }, 4500 * ms},
		{"also if its timeout is no reason to wait", func(r *rig, c *Call) { sendLate(r, c); r.Done(r.now+sec, c) }, 1500 * ms},
		{"not if its caller has left early", func(r *rig, c *Call) { sendLate(r, c); r.Done(r.now+sec/2, c) }, 0},
		{"not if it had all of its time", func(r *rig, c *Call) { r.timeOut(c, 5*sec) }, 0},
		{"not if it had a whole AttemptTimeout", func(r *rig, c *Call) { sendLate(r, c); c.request.Timeout = sec; r.Done(r.now+sec, c) }, 0},
		{"not if another call has just had a fast response", func(r *rig, c *Call) {
			sendLate(r, c)
			r.succeed(nil, usual)
			r.Done(r.now+950*ms, c)
		}, 0},
		{"a slow success lowers it a little", func(r *rig, c *Call) { r.timeOut(c, 2*sec); r.now += sec; r.succeed(nil, 2200*ms) }, 2950 * ms},
		{"a fast one ends it", func(r *rig, c *Call) { r.timeOut(c, 2*sec); r.succeed(nil, sec) }, 0},
		{"the first response after fast failures", func(r *rig, _ *Call) { r.outage(sec); r.now += 2 * sec; r.succeed(nil, 2*sec) }, 2 * sec},
		{"not the first one after a hang", func(r *rig, c *Call) { r.timeOut(c, 5*sec); r.now += 2 * sec; r.succeed(nil, 2*sec) }, 0},
	}.check(t, unchanged, func(r *rig, _ *Call) time.Duration { return r.suspected })
}

func TestATrialOfTheLimitSkipsCallsThatAreShortOfTime(t *testing.T) {
	// The call has 2.5 s left. Responses take 2 s, and 3 s if the trial finds a queue.
	inTrial := func(r *rig, c *Call) {
		r.waitWith(c, 5*sec)
		r.main.inFlight++
		r.now += 2500 * ms
		r.expected = 2 * sec
		r.Succeeded(r.now, nil, Success{Latency: 2 * sec, TrialLatency: 3 * sec})
	}
	rules[bool]{
		{"the call is set aside", inTrial, true},
		{"it returns when the trial ends", func(r *rig, c *Call) { inTrial(r, c); r.succeed(nil, 2*sec) }, false},
		{"and when the server has recovered", func(r *rig, c *Call) {
			inTrial(r, c)
			r.Succeeded(r.now, nil, Success{Latency: 20 * ms, TrialLatency: 3 * sec})
		}, false},
	}.check(t, unchanged, func(_ *rig, c *Call) bool { return c.aside })
}

func TestACallNeedsTimeForASlowResponse(t *testing.T) {
	// The call has 2.5 s left.
	succeed := func(latency, tail time.Duration) func(*rig, *Call) {
		return func(r *rig, c *Call) {
			r.waitWith(c, 10*sec)
			r.main.inFlight++
			r.now += 7500 * ms
			r.expected = latency
			r.Succeeded(r.now, nil, Success{Latency: latency, Tail: tail})
		}
	}
	rules[bool]{
		{"it is sent if it has time for the tail", succeed(sec, 2*sec), false},
		{"otherwise it is set aside", succeed(sec, 3*sec), true},
		{"the tail counts up to three times the latest latency", succeed(800*ms, 9*sec), false},
	}.check(t, unchanged, func(_ *rig, c *Call) bool { return c.aside })
}

func TestTheNewestCallProbesAServerThatMayBeSlow(t *testing.T) {
	rules[bool]{
		{"after a call has run out of time", func(r *rig, c *Call) { r.timeOut(c, sec) }, true},
		{"not while attempts fail fast", func(r *rig, c *Call) { r.timeOut(c, sec); r.fail(new(Call)) }, false},
		{"not in a hang", func(r *rig, c *Call) { r.timeOut(new(Call), 5*sec); r.timeOut(c, sec) }, false},
	}.check(t, unchanged, func(r *rig, _ *Call) bool {
		older, newer := new(Call), new(Call)
		r.waitWith(older, 5*sec)
		r.now += 2 * sec
		r.waitWith(newer, 5*sec)
		r.Tick(r.now)
		return newer.outcome == Probe && older.waiting
	})
}

func TestTheNewestCallOfALowerClassIsNotTheProbe(t *testing.T) {
	older := &Call{}
	lower := &Call{since: sec, request: Request{Class: 1}}
	if newest(2*sec, []*Call{older, lower}, older) != older {
		t.Error("the call of the lower class has taken the turn")
	}
}

func TestCallsWithLessThanTheSuspectedLatency(t *testing.T) {
	addNewer := func(r *rig) { r.waitWith(new(Call), 5*sec) }
	rules[Outcome]{
		{"it is set aside for a newer one", func(r *rig, _ *Call) { addNewer(r); r.succeed(nil, 2*sec) }, 0},
		{"it is sent once the latency has halved", func(r *rig, _ *Call) { addNewer(r); r.succeed(nil, 2*sec); r.succeed(nil, usual) }, Released},
		{"it is sent if no other call could test the latency", func(r *rig, _ *Call) { r.succeed(nil, 2*sec) }, Released},
	}.check(t, func(r *rig, c *Call) {
		r.outage(sec)
		r.waitWith(c, 5*sec)
		r.now += 4 * sec
	}, func(_ *rig, c *Call) Outcome { return c.outcome })
}
