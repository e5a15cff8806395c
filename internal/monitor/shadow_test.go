package monitor_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestShadowIsLogged checks that a member in shadow mode logs both its own decisions, worded as for
// a standalone process, and what the cluster would have done, and that the incident covers both.
func TestShadowIsLogged(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var records []*inspect.Incident
		log := new(lines)
		w := member(monitor.Watcher{Member: &monitor.Member{Name: "m"}, Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})), Record: func(r *inspect.Incident) { records = append(records, r) }})
		e := endpoint("eu")
		e.Service.Shadow(upstream.ShadowByOverride, true)
		run := func(hangs bool, cluster model.Advice, lasts time.Duration) {
			e.Publish(cluster)
			for range lasts / tick {
				for range 10 {
					s, no := e.Acquire(clock.Now(), e.Advice(), upstream.Request{Timeout: time.Second})
					switch {
					case no != limiter.None:
					case hangs:
						time.AfterFunc(time.Second, func() { e.Release(clock.Now(), s, model.Slow, time.Second, time.Second) })
					default:
						e.Release(clock.Now(), s, model.Success, time.Millisecond, time.Second)
					}
				}
				time.Sleep(tick)
				w.Next()
				sample := e.Sample()
				w.Track(e, &sample)
				w.LogEndpoint(clock.Now(), e, e.Advice().Advised())
			}
		}
		well := model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3}
		run(false, well, 5*time.Second)
		if log.String() != "" {
			t.Errorf("told of nothing\n%s", log)
		}
		run(true, well, 5*time.Second)
		const itDoes = `level=DEBUG msg="gossip: this process throttles calls to an endpoint" service=payments endpoint=eu phi=0.`
		if log.count("\n") != 1 || log.count(itDoes) != 1 {
			t.Errorf("told\n%s", log)
		}
		would := model.Advice{
			AdmitRatio: model.RatioOf(.1), Mode: inspect.RetryNone, Source: inspect.SourceCluster, Evidence: inspect.Evidence{Aggregator: "web-1", Failures: 41, Outcomes: 60, Reporters: 3},
		}
		run(true, would, 2*time.Second)
		const itWould = `level=WARN msg="gossip: the cluster throttles calls to an endpoint" service=payments endpoint=eu phi=0.1`
		if log.count("\n") != 2 || log.count(itWould) != 1 || log.count("followed_here=false") != 1 {
			t.Errorf("told\n%s", log)
		}
		run(false, well, time.Minute)
		if len(records) != 1 || log.count("calls to an endpoint are no longer restricted") != 2 {
			t.Fatalf("%d records, and\n%s", len(records), log)
		}
		if r := records[0]; !r.Shadow || r.FoundBy != inspect.SourceLocal || r.Decided.Sub(r.Began) < 2*time.Second || r.LowestAdmitRatio != .1 {
			t.Errorf("recorded: %+v", r)
		}
	})
}

// TestLocalLimitIsLogged checks that a member that follows the cluster also logs throttling that is
// due only to its own concurrency limit.
func TestLocalLimitIsLogged(t *testing.T) { virtualtime.Test(t, testLocalLimitIsLogged) }

func testLocalLimitIsLogged(t *testing.T) {
	var records []*inspect.Incident
	log := new(lines)
	w := member(monitor.Watcher{Member: &monitor.Member{Name: "m"}, Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})), Record: func(r *inspect.Incident) { records = append(records, r) }})
	e := endpoint("eu")
	e.Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, RecentlyCoordinated: true, Advisory: true})
	calls := func(lasts time.Duration, o model.Outcome, took time.Duration) {
		var open []limiter.Permit
		for range lasts / tick {
			time.Sleep(tick)
			now := clock.Now()
			for _, s := range open {
				e.Release(now, s, o, took, time.Second)
			}
			open = nil
			for range 20 {
				if s, no := e.Acquire(now, e.Advice(), upstream.Request{Timeout: time.Second}); no == limiter.None {
					open = append(open, s)
				}
			}
			w.Next()
			sample := e.Sample()
			w.Track(e, &sample)
			w.LogEndpoint(now, e, e.Advice())
		}
	}
	calls(5*time.Second, model.Success, time.Millisecond)
	calls(5*time.Second, model.Slow, time.Second)
	if log.count("\n") != 1 || log.count("gossip: this process throttles calls to an endpoint") != 1 {
		t.Errorf("told\n%s", log)
	}
	calls(time.Minute, model.Success, time.Millisecond)
	if len(records) != 1 || records[0].FoundBy != inspect.SourceLocal || records[0].LowestAdmitRatio > .5 || records[0].Throttled < 3*time.Second || records[0].Evidence.State != "dim" {
		t.Errorf("recorded: %+v", records)
	}
	if log.count("\n") != 3 || log.count("calls to an endpoint are no longer restricted") != 1 {
		t.Errorf("told\n%s", log)
	}
}
