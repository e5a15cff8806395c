package watch_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/incident"
	"github.com/murmuration-go/murmuration/internal/joint"
	"github.com/murmuration-go/murmuration/internal/watch"
)

// own is what an endpoint's breaker says.
type own struct{ state string }

func (o *own) OwnPath() bool { return false }
func (o *own) State() string { return o.state }

// TestAvoidedIsRecorded checks that a bad pod whose calls go to others leaves a record that says so, and on what evidence,
// although the few attempts that it still gets have the cluster limit retries in the end.
func TestAvoidedIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var records []*incident.Record
		w := member(watch.Watcher{Member: &watch.Member{Name: "m"}, Record: func(r *incident.Record) { records = append(records, r) }})
		e := endpoint("10.0.0.7:80")
		run := func(lasts time.Duration, a facts.Advice) {
			a.Phi = facts.PhiFull
			e.Publish(a)
			for range lasts / tick {
				time.Sleep(tick)
				w.Next()
				sample := e.Sample()
				w.Track(e, &sample)
			}
		}
		found := facts.Evidence{Steward: "web-1", Failures: 3, Outcomes: 4, Reporters: 5}
		avoided := facts.Advice{Avoid: facts.PhiOf(.99), Fault: facts.FaultHangs, Avoiding: &facts.Avoiding{AvoidedOn: found, AvoidedAt: clock.Now()}}
		run(20*time.Second, avoided)
		avoided.Mode, avoided.Source, avoided.Evidence = joint.RetryRatio, facts.SourceCluster, facts.Evidence{Steward: "web-2", Outcomes: 1}
		run(10*time.Second, avoided)
		run(time.Minute, facts.Advice{})
		if len(records) != 1 {
			t.Fatalf("%d records", len(records))
		}
		if r := records[0]; r.Avoided != 30*time.Second || r.Fault != facts.FaultHangs || r.Evidence != found || r.FoundBy != facts.SourceCluster || !r.Decided.Equal(r.Began) {
			t.Errorf("recorded: %+v", *r)
		}

		since := clock.Now() // this process alone avoids it
		own := e.Join(nil)
		own.TellAvoided(func(now time.Duration) facts.Avoidance {
			return facts.Avoidance{Share: .9, Fault: facts.FaultFails, Source: facts.SourceLocal, Age: now - since}
		})
		run(watch.AloneFor-tick, facts.Advice{})
		own.TellAvoided(func(time.Duration) facts.Avoidance { return facts.Avoidance{} })
		run(time.Minute, facts.Advice{})
		if len(records) != 1 {
			t.Errorf("a record of what the log does not tell: %+v", *records[1])
		}
		own.TellAvoided(func(time.Duration) facts.Avoidance {
			return facts.Avoidance{Share: .9, Fault: facts.FaultFails, Source: facts.SourceLocal, Age: time.Minute}
		})
		run(5*time.Second, facts.Advice{})
		w.End(e)
		if r := records[len(records)-1]; len(records) != 2 || r.Avoided != 5*time.Second || r.FoundBy != facts.SourceLocal || !r.Decided.IsZero() || r.Evidence.State == "" {
			t.Errorf("recorded: %+v", *r)
		}
	})
}

// TestNobodyWatches checks that an incident does not cover the time in which nobody has watched the endpoint.
func TestNobodyWatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var records []*incident.Record
		w := watch.New(watch.Watcher{Member: &watch.Member{Name: "m"}, Record: func(r *incident.Record) { records = append(records, r) }})
		e, b := endpoint("eu"), &own{"open"}
		e.Join(b)
		run := func(lasts time.Duration) {
			for range lasts / tick {
				time.Sleep(tick)
				w.Next()
				e.Wanted(0)
				w.Track(e, &facts.Sample{Totals: e.Sample().Totals})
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
