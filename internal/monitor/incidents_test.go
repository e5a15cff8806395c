package monitor_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// own is a stub for the state of an endpoint's local breaker.
type own struct{ state string }

func (o *own) OwnPath() bool { return false }
func (o *own) State() string { return o.state }

// TestEjectionIsRecorded checks that an ejected pod leaves a record with the ejection and its
// evidence, even if the few attempts that it still receives later make the cluster limit retries.
func TestEjectionIsRecorded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var records []*inspect.Incident
		w := member(monitor.Watcher{Member: &monitor.Member{Name: "m"}, Record: func(r *inspect.Incident) { records = append(records, r) }})
		e := endpoint("10.0.0.7:80")
		run := func(lasts time.Duration, a model.Advice) {
			a.AdmitRatio = model.AdmitAll
			e.Publish(a)
			for range lasts / tick {
				time.Sleep(tick)
				w.Next()
				sample := e.Sample()
				w.Track(e, &sample)
			}
		}
		found := inspect.Evidence{Aggregator: "web-1", Failures: 3, Outcomes: 4, Reporters: 5}
		avoided := model.Advice{Eject: model.RatioOf(.99), Fault: inspect.FaultHangs, Ejection: &model.Ejection{EjectedOn: found, EjectedAt: clock.Now()}}
		run(20*time.Second, avoided)
		avoided.Mode, avoided.Source, avoided.Evidence = inspect.RetryRatio, inspect.SourceCluster, inspect.Evidence{Aggregator: "web-2", Outcomes: 1}
		run(10*time.Second, avoided)
		run(time.Minute, model.Advice{})
		if len(records) != 1 {
			t.Fatalf("%d records", len(records))
		}
		if r := records[0]; r.Ejected != 30*time.Second || r.Fault != inspect.FaultHangs || r.Evidence != found || r.FoundBy != inspect.SourceCluster || !r.Decided.Equal(r.Began) {
			t.Errorf("recorded: %+v", *r)
		}

		since := clock.Now() // Only this process ejects it.
		own := e.Join(nil)
		own.SetEjectionFunc(func(now time.Duration) model.Avoidance {
			return model.Avoidance{Share: .9, Fault: inspect.FaultFails, Source: inspect.SourceLocal, Age: now - since}
		})
		run(monitor.LocalEjectionLogDelay-tick, model.Advice{})
		own.SetEjectionFunc(func(time.Duration) model.Avoidance { return model.Avoidance{} })
		run(time.Minute, model.Advice{})
		if len(records) != 1 {
			t.Errorf("a record of what the log does not tell: %+v", *records[1])
		}
		own.SetEjectionFunc(func(time.Duration) model.Avoidance {
			return model.Avoidance{Share: .9, Fault: inspect.FaultFails, Source: inspect.SourceLocal, Age: time.Minute}
		})
		run(5*time.Second, model.Advice{})
		w.End(e)
		if r := records[len(records)-1]; len(records) != 2 || r.Ejected != 5*time.Second || r.FoundBy != inspect.SourceLocal || !r.Decided.IsZero() || r.Evidence.State == "" {
			t.Errorf("recorded: %+v", *r)
		}
	})
}

// TestUnobservedGap checks that an incident does not include time in which the endpoint was not
// observed.
func TestUnobservedGap(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var records []*inspect.Incident
		w := monitor.New(monitor.Watcher{Member: &monitor.Member{Name: "m"}, Record: func(r *inspect.Incident) { records = append(records, r) }})
		e, b := endpoint("eu"), &own{"open"}
		e.Join(b)
		run := func(lasts time.Duration) {
			for range lasts / tick {
				time.Sleep(tick)
				w.Next()
				e.CountDemand(0)
				w.Track(e, &model.Sample{Totals: e.Sample().Totals})
			}
		}
		run(5 * time.Second)
		w.End(e)
		time.Sleep(time.Hour)
		again := time.Now()
		w.Next()
		run(5 * time.Second)
		b.state = "closed"
		run(time.Minute)
		if len(records) != 2 || !records[0].Cut || records[1].Cut || !records[1].Began.Equal(again) || records[1].BreakerOpen != 5*time.Second || records[1].ID != "m/2" || !records[1].Alone {
			for _, r := range records {
				t.Errorf("%+v", *r)
			}
		}
	})
}
