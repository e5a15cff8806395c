package routing

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// The first four tests follow the reasons in the package comment. Their result is whether the call
// skips the primary.

func TestAnEndpointThatFailsItsHealthCheck(t *testing.T) {
	rules[bool]{
		{"is skipped", unchanged, true},
		{"also by a probe", func(x *scene) { x.primary.history.Outcomes.ExpediteProbe(now) }, true},
		{"also by an exempt call", func(x *scene) { x.call.Exempt = true }, true},
		{"an operator's override ends that", func(x *scene) { x.primary.state.Use = evidence.Forced }, false},
		{"the standby fails its check too", func(x *scene) { x.standby.failsCheck() }, false},
		{"the standby is strained", func(x *scene) { x.standby.state.Carries = false }, false},
		{"the standby is full", func(x *scene) { x.standby.full = true }, false},
		{"the standby is drained", func(x *scene) { x.standby.place.Off = true }, false},
		{"one other endpoint is enough", func(x *scene) { x.standby.full = true; x.add(2) }, true},
	}.check(t, func(x *scene) { x.primary.failsCheck() }, (*scene).skips)
}

func TestAnEndpointThatAsksForAPause(t *testing.T) {
	rules[bool]{
		{"is skipped", unchanged, true},
		{"also by an exempt call", func(x *scene) { x.call.Exempt = true }, true},
		{"there is no alternative", func(x *scene) { x.standby.state.Healthy = false }, false},
		{"the pause lifts no exclusion by a check", func(x *scene) { x.standby.state.Healthy = false; x.primary.history.Outcomes.SetFailsCheck(true) }, true},
	}.check(t, func(x *scene) { x.primary.pauses() }, (*scene).skips)
}

func TestAnOverdueEndpoint(t *testing.T) {
	sibling := func(x *scene) { x.primary.awaiting = 9; x.add(0).awaiting = 2 }
	queued := func(f *fake) { f.load.LongestWait = sec }
	readOnly := func(x *scene) { onlyErrors(&x.standby.history.Writes, now) }
	rules[bool]{
		{"is skipped", unchanged, true},
		{"but not by a probe", func(x *scene) { x.primary.history.Outcomes.ExpediteProbe(now) }, false},
		{"nor by an exempt call", func(x *scene) { x.call.Exempt = true }, false},
		{"nor under an operator's override", func(x *scene) { x.primary.state.Use = evidence.Forced }, false},

		{"load balancing avoids it already", sibling, false},
		{"it has far more in flight than its sibling", func(x *scene) { sibling(x); x.primary.awaiting++ }, true},
		{"the busiest sibling counts", func(x *scene) { sibling(x); x.primary.awaiting++; x.add(0).awaiting = 3 }, false},
		{"most siblings are overdue", func(x *scene) { sibling(x); x.add(0).overdue() }, true},
		{"only half of all are overdue", func(x *scene) { sibling(x); x.add(0); x.add(0).overdue() }, false},
		{"all siblings count", func(x *scene) { x.primary.awaiting = 9; x.add(0); x.add(0).awaiting = 2 }, false},
		{"its sibling cannot serve", func(x *scene) { x.add(0).unhealthy() }, true},
		{"it has just been removed", func(x *scene) { x.all = x.all[1:] }, true},

		{"the standby is unhealthy", func(x *scene) { x.standby.unhealthy() }, false},
		{"the standby is drained", func(x *scene) { x.standby.place.Off = true }, false},
		{"the standby has a queue", func(x *scene) { queued(x.standby) }, false},
		{"the standby is slow by its nature", func(x *scene) { queued(x.standby); x.standby.load.Baseline = sec }, true},
		{"the standby may hang too", func(x *scene) { x.standby.load.InFlight = 7 }, false},
		{"it has served a call since", func(x *scene) { x.standby.load.InFlight = 7; x.standby.succeededAt(now) }, true},
		{"only a farther one keeps up", func(x *scene) { queued(x.standby); x.add(2) }, false},
		{"an equally near one keeps up", func(x *scene) { queued(x.standby); x.add(1) }, true},
		{"the nearest one that can serve decides", func(x *scene) { queued(x.standby); x.standby.full = true; x.add(2) }, true},
		{"a drained one does not decide", func(x *scene) { queued(x.standby); x.standby.place.Off = true; x.add(2) }, true},

		{"the standby fails a check that all fail", func(x *scene) { x.standby.badCheck = true }, false},
		{"one of the nearest seems broken", func(x *scene) { x.add(1).badCheck = true }, false},
		{"a farther one seems broken", func(x *scene) { x.add(2).badCheck = true }, true},
		{"the standby returns only errors", func(x *scene) { onlyErrors(&x.standby.history.Calls, now) }, false},
		{"those errors are old", func(x *scene) { onlyErrors(&x.standby.history.Calls, now-time.Minute) }, true},
		{"a read goes to a read-only standby", readOnly, true},
		{"a write does not", func(x *scene) { readOnly(x); x.call.Write = true }, false},
		{"a write goes to any other standby", func(x *scene) { x.call.Write = true }, true},
	}.check(t, func(x *scene) {
		x.primary.succeededAt(now - 3*sec)
		x.primary.overdue()
	}, (*scene).skips)
}

func TestAFailingEndpoint(t *testing.T) {
	denies := func(x *scene) { x.standby.history.Denies.Store(true) }
	errs := func(x *scene) { onlyErrors(&x.standby.history.Calls, now) }
	rules[bool]{
		{"is skipped", unchanged, true},
		{"but not by a probe", func(x *scene) { x.primary.history.Outcomes.ExpediteProbe(now) }, false},
		{"nor by a call that a fast failure costs nothing", func(x *scene) { x.call.Kind = probing.Repeatable }, false},
		{"nor by an exempt call", func(x *scene) { x.call.Exempt = true }, false},
		{"nor under an operator's override", func(x *scene) { x.primary.state.Use = evidence.Forced }, false},
		{"a queue at the standby does not matter", func(x *scene) { x.standby.load.LongestWait = time.Minute }, true},

		{"the standby is unhealthy", func(x *scene) { x.standby.unhealthy() }, false},
		{"the standby is full", func(x *scene) { x.standby.full = true }, false},
		{"the standby is drained", func(x *scene) { x.standby.place.Off = true }, false},
		{"it is no alternative to itself", func(x *scene) { x.standby.unhealthy(); x.primary.state.Healthy = true }, false},
		{"the standby fails its check, but is the best", func(x *scene) { x.standby.failsCheck() }, true},
		{"that check excludes it", func(x *scene) { x.standby.failsCheck(); x.add(2).state.Healthy = false }, false},
		{"the standby denies all calls", func(x *scene) { denies(x); errs(x) }, false},
		{"it has denied one", denies, true},
		{"its errors are no denials", errs, true},
		{"the primary had returned only errors too", func(x *scene) { denies(x); errs(x); onlyErrors(&x.primary.history.Calls, now) }, true},
	}.check(t, func(x *scene) {
		x.primary.fails(model.Failure)
		x.call.Kind = probing.Unrepeatable
	}, (*scene).skips)
}

func TestTheReasonOfADecision(t *testing.T) {
	rules[Decision]{
		{"a healthy endpoint keeps the call's timeout", unchanged, Decision{Timeout: sec}},
		{"a health check", func(x *scene) { x.primary.failsCheck() }, Decision{Skip: true, Use: evidence.FailsCheck}},
		{"a pause", func(x *scene) { x.primary.pauses() }, Decision{Skip: true, Use: evidence.Pausing}},
		{"a pause in a shared outage", func(x *scene) { x.primary.pauses(); x.primary.state.Shared = true }, Decision{Skip: true, Use: evidence.Pausing, SharedOpen: true}},
		{"timeouts", func(x *scene) { x.primary.fails(model.Slow) }, Decision{Skip: true}},
		{"the shared breaker", func(x *scene) { x.primary.state.Shared, x.call.Kind = true, probing.Unrepeatable }, Decision{Skip: true, SharedOpen: true}},
		{"failures with a check that excludes nothing", func(x *scene) {
			x.primary.fails(model.Slow)
			x.primary.failsCheck()
			x.standby.state.Carries = false
		}, Decision{Skip: true}},
	}.check(t, func(x *scene) { x.call.Timeout = sec }, (*scene).route)
}

func TestTheTimeoutOfAProbe(t *testing.T) {
	rules[time.Duration]{
		{"at most 10 s", unchanged, 10 * sec},
		{"half of the time that is left", func(x *scene) { x.call.Left = 4 * sec }, 2 * sec},
		{"at least twice any endpoint's tail latency", func(x *scene) { x.call.Left = 4 * sec; x.standby.respondsIn(3 * sec) }, 6 * sec},
		{"the attempt's own", func(x *scene) { x.call.Timeout = time.Minute }, time.Minute},
		{"none for a long-lived call", func(x *scene) { x.call.LongLived = true }, 0},
		{"none if it would end the call", func(x *scene) { x.call.Kind = probing.Unrepeatable }, 0},
		{"none without an alternative", func(x *scene) { x.standby.unhealthy() }, 0},
		{"none if attempts fail fast", func(x *scene) { x.primary.fails(model.Failure) }, 0},
	}.check(t, func(x *scene) {
		x.primary.fails(model.Slow)
		x.primary.history.Outcomes.ExpediteProbe(now)
	}, func(x *scene) time.Duration {
		d := x.route()
		if d.Skip {
			return -1
		}
		return d.Timeout.Round(sec) // The tail latency is an estimate.
	})
}

func TestCallsLeaveOnlyAnOverdueEndpoint(t *testing.T) {
	rules[bool]{
		{"overdue", func(x *scene) { x.primary.overdue() }, true},
		{"only a drained endpoint is left", func(x *scene) { x.primary.overdue(); x.standby.place.Off = true; x.all = x.all[1:] }, false},
		{"healthy", unchanged, false},
		{"failing", func(x *scene) { x.primary.fails(model.Slow) }, false},
	}.check(t, unchanged, func(x *scene) bool { return x.set().CallsLeave(x.primary, false, now) })
}

func TestTheLastResortOfAThrottledCall(t *testing.T) {
	rules[bool]{
		{"all that pass their check keep throttling", unchanged, true},
		{"another one does not", func(x *scene) { x.add(0) }, false},
		{"that one fails its check", func(x *scene) { x.add(0).failsCheck() }, true},
		{"that one is drained", func(x *scene) { x.add(0).place.Off = true }, true},
		{"the standby is unhealthy", func(x *scene) { x.standby.state.Healthy = false }, false},
		{"it gets ordinary calls", func(x *scene) { x.standby.state.Use = evidence.BySchedule }, false},
	}.check(t, func(x *scene) {
		x.primary.keepsThrottling()
		x.standby.failsCheck()
	}, func(x *scene) bool { return x.set().IsLastResort(x.standby, now) })
}

func TestLastPreferredSuccess(t *testing.T) {
	rules[time.Duration]{
		{"none", unchanged, 0},
		{"the latest of the siblings", func(x *scene) { x.primary.succeededAt(now); x.add(0).succeededAt(now - time.Minute) }, now},
		{"a standby does not count", func(x *scene) { x.standby.succeededAt(now) }, 0},
	}.check(t, unchanged, func(x *scene) time.Duration { return x.set().LastPreferredSuccess() })
}
