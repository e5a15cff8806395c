package monitor_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/monitor/clusterlog"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

const tick = 250 * time.Millisecond

// lines are what has been logged.
type lines struct{ strings.Builder }

func (l *lines) count(what string) int { return strings.Count(l.String(), what) }

// member returns the Watcher of a member of a cluster.
func member(w monitor.Watcher) *monitor.Watcher {
	if w.Member == nil {
		w.Member = &monitor.Member{Name: "m"}
	}
	w.Cluster = clusterlog.Cluster(func(_, _ string) (name string, chain []string) { return "", nil })
	return monitor.New(w)
}

func endpoint(name string) *monitor.Endpoint {
	s := upstream.NewService("payments")
	return &monitor.Endpoint{Service: &monitor.Service{Service: s}, Endpoint: s.Endpoint(name)}
}

// TestRestrictionIsLoggedTwice checks that a restriction is logged once when it begins and once
// when it ends, however it changes in between. A hundred endpoints must not flood the log.
func TestRestrictionIsLoggedTwice(t *testing.T) {
	log := new(lines)
	w := member(monitor.Watcher{Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	e, a := endpoint("eu"), &model.Advice{}
	now := time.Hour
	in := func(phi float64, mode inspect.RetryMode, lasting time.Duration) {
		a = &model.Advice{FreshVerdicts: 3, AdmitRatio: model.RatioOf(phi), Mode: mode, Source: inspect.SourceCluster, Evidence: inspect.Evidence{Aggregator: "web-1", Failures: 30, Outcomes: 40, Reporters: 5}}
		for range lasting / tick {
			w.LogRestriction(now, e, a)
			now += tick
		}
	}
	in(1, inspect.RetryAll, time.Minute)
	if log.String() != "" {
		t.Errorf("told of nothing: %s", log)
	}
	for range 5 { // the advice flaps
		in(.25, inspect.RetryNone, 3*time.Second)
		in(1, inspect.RetryRatio, time.Second)
		in(1, inspect.RetryAll, 9*time.Second)
	}
	const begins = `level=DEBUG msg="gossip: the cluster throttles calls to an endpoint" service=payments endpoint=eu phi=0.25`
	if log.count("\n") != 1 || log.count(begins) != 1 || log.count("retries=none steward=web-1 failures=30 outcomes=40 reporters=5") != 1 {
		t.Errorf("told\n%s", log)
	}
	a = &model.Advice{AdmitRatio: model.AdmitAll} // this member is cut off
	w.LogRestriction(now+time.Minute, e, a)
	in(1, inspect.RetryAll, 2*time.Second)
	if log.count("\n") != 2 || log.count(`level=DEBUG msg="gossip: calls to an endpoint are no longer restricted" service=payments endpoint=eu after=55.75s`) != 1 {
		t.Errorf("told\n%s", log)
	}
	in(1, inspect.RetryNone, time.Second)
	if log.count("allows no retries") != 1 {
		t.Errorf("told\n%s", log)
	}
	a = &model.Advice{AdmitRatio: model.AdmitAll} // Calls to the endpoint stop, and resume during the next fault.
	w.LogRestriction(now, e, a)
	now += time.Hour
	in(1, inspect.RetryNone, time.Second)
	if log.count("allows no retries") != 2 {
		t.Errorf("told nothing of the next trouble\n%s", log)
	}
	e = endpoint("us")
	in(.1, inspect.RetryNone, time.Second)
	in(.05, inspect.RetryNone, time.Second)
	if log.count(`throttles calls to an endpoint" service=payments endpoint=us phi=0.1`) != 1 || log.count("phi=0.05") != 0 {
		t.Errorf("did not tell once that it became worse\n%s", log)
	}
	for range 100 {
		other := endpoint("us")
		w.LogRestriction(now, other, a)
		w.LogRestriction(now+time.Minute, other, &model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3})
	}
	if n := strings.Count(log.String(), "\n"); n > 50 {
		t.Errorf("%d lines about a hundred endpoints", n)
	}
}

// TestLatencyIsLogged checks that the log explains why an endpoint is throttled although nothing
// fails there.
func TestLatencyIsLogged(t *testing.T) {
	log := new(lines)
	w := member(monitor.Watcher{Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	a := model.Advice{AdmitRatio: model.AdmitAll / 4, Source: inspect.SourceCluster}
	a.Evidence = inspect.Evidence{Aggregator: "web-1", Outcomes: 3, Reporters: 4, Latency: 554 * time.Millisecond, Baseline: 15 * time.Millisecond}
	w.LogRestriction(time.Hour, endpoint("eu"), &a)
	a.Evidence.Failures, a.Evidence.Latency = 3, 0 // nothing has succeeded
	w.LogRestriction(time.Hour, endpoint("us"), &a)
	if log.count("failures=0 outcomes=3 reporters=4 latency=554ms usually=15ms\n") != 1 || log.count("failures=3 outcomes=3 reporters=4\n") != 1 {
		t.Errorf("told\n%s", log)
	}
}

// TestEjectedPodIsLoggedOnce checks that a faulty pod is logged only once, although the few
// attempts that it still receives often make the cluster limit retries, even after its recovery. A
// restriction that was logged earlier stays open.
func TestEjectedPodIsLoggedOnce(t *testing.T) {
	log := new(lines)
	w := member(monitor.Watcher{Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	e, now := endpoint("10.0.0.7:80"), time.Hour
	in := func(avoid float64, phi model.Ratio, mode inspect.RetryMode, lasting time.Duration) {
		a := model.Advice{FreshVerdicts: 3, AdmitRatio: phi, Mode: mode, Source: inspect.SourceCluster, Eject: model.RatioOf(avoid), Fault: inspect.FaultFails}
		e.Publish(a)
		for range lasting / tick {
			w.LogRestriction(now, e, &a)
			now += tick
		}
	}
	in(.99, model.AdmitAll, inspect.RetryRatio, time.Minute)
	in(.5, model.AdmitAll, inspect.RetryAll, time.Minute)
	if log.String() != "" {
		t.Errorf("told\n%s", log)
	}
	in(.5, model.AdmitAll/4, inspect.RetryNone, time.Minute)
	in(.5, model.AdmitAll, inspect.RetryRatio, time.Minute)
	if log.count("\n") != 1 || log.count("throttles calls to an endpoint") != 1 {
		t.Errorf("told\n%s", log)
	}
	in(0, model.AdmitAll, inspect.RetryAll, time.Minute)
	if log.count("\n") != 2 || log.count("no longer restricted") != 1 {
		t.Errorf("told\n%s", log)
	}
}

// TestSpikeIsLogged checks that the log reports when this process throttles a spike in its own
// traffic.
func TestSpikeIsLogged(t *testing.T) {
	log := new(lines)
	w := member(monitor.Watcher{Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	e, now := endpoint("eu"), time.Hour
	// The endpoint serves 100 requests a second, one after the other.
	type request struct {
		permit     limiter.Permit
		sent, done time.Duration
	}
	var queue []request
	calls := func(lasts time.Duration, rate int) {
		for range int(lasts.Seconds()) * rate {
			now += time.Second / time.Duration(rate)
			for ; len(queue) > 0 && queue[0].done <= now; queue = queue[1:] {
				e.Release(now, queue[0].permit, model.Success, queue[0].done-queue[0].sent, time.Second)
			}
			if permit, no := e.Acquire(now, e.Advice(), upstream.Request{Timeout: time.Second}); no == limiter.None {
				queue = append(queue, request{permit, now, now + time.Duration(len(queue)+1)*10*time.Millisecond})
			}
			if now%tick == 0 {
				w.LogRestriction(now, e, e.Advice())
			}
		}
	}
	calls(time.Minute, 20)
	calls(5*time.Second, 500)
	if log.count("level=WARN") != 1 || log.count(`level=WARN msg="gossip: this process throttles a spike in its own traffic to an endpoint`) != 1 || log.count("keeps_to=0.") != 1 {
		t.Errorf("told\n%s", log)
	}
}

// TestLoggedRestrictionBuildsNoAttributes checks that a restriction is not described again in every
// tick after it has been logged.
func TestLoggedRestrictionBuildsNoAttributes(t *testing.T) {
	if testenv.RaceDetector {
		t.Skip("the race detector allocates")
	}
	w := member(monitor.Watcher{Log: slog.New(slog.DiscardHandler)})
	e := endpoint("eu")
	a := &model.Advice{FreshVerdicts: 3, AdmitRatio: model.RatioOf(.25), Mode: inspect.RetryNone, Source: inspect.SourceCluster}
	allocations := testing.AllocsPerRun(10, func() { w.LogRestriction(time.Hour, e, a) })
	if allocations > 1 {
		t.Errorf("%v allocations in a tick, want only that of the message", allocations)
	}
}
