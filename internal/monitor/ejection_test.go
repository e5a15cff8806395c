package monitor_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestEjectionIsLoggedTwice checks that the log has one line when an endpoint is ejected and one
// when the ejection ends, regardless of the source of the decision and of changes in the share. A
// hundred endpoints must not flood the log.
func TestEjectionIsLoggedTwice(t *testing.T) {
	log := new(lines)
	w := member(monitor.Watcher{Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	e := endpoint("10.0.0.7:80")
	began := clock.Now() - time.Hour
	now := began
	in := func(share float64, lasting time.Duration) {
		e.Publish(model.Advice{
			AdmitRatio: model.AdmitAll, FreshVerdicts: 3, Eject: model.RatioOf(share), Fault: inspect.FaultHangs,
			Ejection: &model.Ejection{EjectedOn: inspect.Evidence{Aggregator: "web-1", Failures: 3, Outcomes: 4, Reporters: 5}, EjectedAt: began},
		})
		for range lasting / tick {
			w.LogEjection(now, e)
			now += tick
		}
	}
	for range 5 {
		in(.99, 3*time.Second)
		in(.5, 3*time.Second)
		in(0, 9*time.Second) // The siblings have no capacity for its calls.
	}
	const begins = `level=DEBUG msg="gossip: an endpoint is ejected, because its siblings perform much better" ` +
		`service=payments endpoint=10.0.0.7:80 fault=hangs decided_by=cluster steward=web-1 failures=3 outcomes=4 reporters=5`
	if log.count("\n") != 1 || log.count(begins) != 1 {
		t.Errorf("told\n%s", log)
	}
	in(0, 2*time.Second)
	if log.count("\n") != 2 || log.count(`level=DEBUG msg="gossip: an endpoint is no longer ejected" service=payments endpoint=10.0.0.7:80 after=1m5.75s`) != 1 {
		t.Errorf("told\n%s", log)
	}

	found := now // by this process only
	e.Join(nil).SetEjectionFunc(func(now time.Duration) model.Avoidance {
		return model.Avoidance{Share: .9, Fault: inspect.FaultSlow, Source: inspect.SourceLocal, Age: now - found}
	})
	in(0, monitor.LocalEjectionLogDelay)
	if log.count("\n") != 2 {
		t.Errorf("told before the cluster could have found the same\n%s", log)
	}
	in(0, time.Second)
	if log.count("\n") != 3 || log.count("endpoint=10.0.0.7:80 fault=slow decided_by=local\n") != 1 {
		t.Errorf("told\n%s", log)
	}
	for range 100 {
		w.LogEjection(now, &monitor.Endpoint{Endpoint: e.Endpoint, Service: e.Service})
	}
	if n := log.count("\n"); n < 10 || n > 50 {
		t.Errorf("%d lines about a hundred endpoints", n)
	}
}

// TestAttemptsInFlightShowNoRecovery checks that an ejected pod is logged although the slower part
// of its last batch succeeds. Only later attempts end the episode.
func TestAttemptsInFlightShowNoRecovery(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		v.service.AddGroup(false)
		flaky := v.pods[0]
		callOthers := func(e *monitor.Endpoint) {
			if e != flaky {
				send(e, 20, model.Success)
			}
			v.w.Track(e, new(e.Sample()))
		}
		v.run(time.Second, 5, 0, 0, callOthers)
		var batch []upstream.Attempt
		for range 10 {
			batch = append(batch, flaky.Send(flaky.Advice(), time.Second, false, 0))
		}
		send(flaky, 4, model.Failure)
		flaky.Join(nil).SetEjectionFunc(func(time.Duration) model.Avoidance {
			return model.Avoidance{Share: .97, Fault: inspect.FaultFails, Source: inspect.SourceLocal, Age: time.Minute}
		})
		v.run(tick, 0, 0, 0, callOthers)
		for _, attempt := range batch {
			attempt.End(model.Success, tick)
		}
		v.run(20*time.Second, 0, 0, 0, callOthers)
		v.wants(`level=WARN .* cause=failing`)
		v.run(5*time.Second, 1, 0, 0, callOthers)
		v.wants(`payments has recovered`)
	})
}

// TestEjectionAfterEarlyRecoveryIsLogged has load balancing pass over a failing pod, which ends the
// episode. The pod is ejected only after that, and the log must then give its cause.
func TestEjectionAfterEarlyRecoveryIsLogged(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		v := newEvening(t, "payments")
		failing := v.pods[0]
		callOthers := func(e *monitor.Endpoint) {
			if e != failing {
				send(e, 5, model.Success)
			}
		}
		v.run(time.Minute, 5, 0, 0)
		v.run(2*time.Second, 0, 0, 0, callOthers, func(e *monitor.Endpoint) {
			if e == failing {
				send(e, 5, model.Failure)
			}
		})
		v.run(3*time.Second, 0, 0, 0, callOthers)
		v.wants(`on 1 of 3 pods`, `payments has recovered.* No response yet from 1 of 3 pods`)

		failing.Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, Eject: model.RatioOf(.99), Fault: inspect.FaultFails})
		v.run(20*time.Second, 0, 0, 0, callOthers)
		v.wants(`level=WARN .*look at 10\.0\.0\.1:80.* cause=failing`)
	})
}
