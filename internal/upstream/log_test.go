package upstream

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestLogKeepsTheLast(t *testing.T) {
	var l Log
	for i := range 3*MaxDecisions + 7 {
		l.Add(model.Decision{Endpoint: fmt.Sprint(i)})
		kept := l.Decisions()
		first := max(i+1-MaxDecisions, 0)
		if len(kept) != i+1-first || kept[0].Endpoint != fmt.Sprint(first) || kept[len(kept)-1].Endpoint != fmt.Sprint(i) {
			t.Fatalf("after %d: %d from %s to %s", i+1, len(kept), kept[0].Endpoint, kept[len(kept)-1].Endpoint)
		}
	}
	last := l.Decisions()[MaxDecisions-1]
	last.At = time.Now()
	if l.Add(last); l.Decisions()[MaxDecisions-1].At.Equal(last.At) {
		t.Error("the log has the same decision twice")
	}
	var none *Log
	none.Add(model.Decision{})
	if none.Decisions() != nil {
		t.Error("a nil log keeps something")
	}
}

// Advice that changes nothing for callers is not logged as a decision. Many goroutines may
// write to a log.
func TestDecisionsOfAdvice(t *testing.T) {
	s := NewService("svc")
	e := s.Endpoint("a")
	why := inspect.Evidence{Aggregator: "m1", State: "dim", Failures: 3, Outcomes: 4}
	for _, a := range []model.Advice{
		{AdmitRatio: model.AdmitAll, FreshVerdicts: 2},
		{AdmitRatio: model.AdmitAll, FreshVerdicts: 3},
		{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster, AsOf: clock.Now(), Evidence: why},
		{AdmitRatio: model.RatioOf(.2), Mode: inspect.RetryNone, Source: inspect.SourceCluster, Tag: 1, AsOf: clock.Now(), Evidence: why},
		{AdmitRatio: model.RatioOf(.2), Mode: inspect.RetryNone, Source: inspect.SourceCluster, Tag: 1, AsOf: clock.Now()},
		{AdmitRatio: model.AdmitAll, Tag: 2},
	} {
		e.Publish(a)
	}
	var got []string
	for _, d := range s.Log().Decisions() {
		b, err := json.Marshal(d)
		if err != nil || d.At.IsZero() || d.Age < 0 {
			t.Errorf("%+v, %v", d, err)
		}
		var back model.Decision
		if err := json.Unmarshal(b, &back); err != nil || back.Source != d.Source || back.Retries != d.Retries {
			t.Errorf("%s came back as %+v, %v", b, back, err)
		}
		got = append(got, fmt.Sprintf("%s %v %s %.1f %v %d/%d", d.Endpoint, d.Source, d.State, d.AdmitRatio, d.Retries, d.Evidence.Failures, d.Evidence.Outcomes))
		if text := string(b); !strings.Contains(text, `"source":"`+d.Source.String()+`"`) || !strings.Contains(text, `"retries":"`+d.Retries.String()+`"`) {
			t.Errorf("as JSON: %s", text)
		}
	}
	want := "a cluster closed 1.0 none 3/4, a cluster dimmed 0.2 none 3/4, a local closed 1.0 all 0/0"
	if strings.Join(got, ", ") != want {
		t.Errorf("got %s, want %s", strings.Join(got, ", "), want)
	}

	if err := json.Unmarshal([]byte(`{"retries":2}`), new(model.Decision)); err == nil {
		t.Error("a number was read as a retry mode")
	}
	var later model.Decision
	if err := json.Unmarshal([]byte(`{"source":"quorum","retries":"some","phi":0.5}`), &later); err != nil || later.Source != inspect.SourceCluster || later.Retries != inspect.RetryNone || later.AdmitRatio != .5 {
		t.Errorf("a decision of a later release is %+v, %v", later, err)
	}

	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for n := range 200 {
				s.Log().Add(model.Decision{Endpoint: fmt.Sprint(i), AdmitRatio: float64(n)})
				_ = s.Log().Decisions()
			}
		})
	}
	wg.Wait()
	if n := len(s.Log().Decisions()); n != MaxDecisions {
		t.Errorf("%d are kept", n)
	}
}

// TestEjectionDecisions checks that the log has one decision when an ejection starts and one when
// it ends, however the ejected share changes in between. Both record what else is in force.
func TestEjectionDecisions(t *testing.T) {
	s := NewService("svc")
	e := s.Endpoint("a")
	why := inspect.Evidence{Aggregator: "m1", Reporters: 5, Failures: 3, Outcomes: 4}
	at := clock.Now() - time.Minute
	for _, a := range []model.Advice{
		{AdmitRatio: model.AdmitAll, Eject: model.RatioOf(.9), Fault: inspect.FaultSlow, Ejection: &model.Ejection{EjectedOn: why, EjectedAt: at}},
		{AdmitRatio: model.AdmitAll, Eject: model.RatioOf(.5), Fault: inspect.FaultSlow, Ejection: &model.Ejection{EjectedOn: why, EjectedAt: at}},
		{AdmitRatio: model.RatioOf(.5), Mode: inspect.RetryNone, Source: inspect.SourceCluster, Eject: model.RatioOf(.5), Fault: inspect.FaultSlow, Ejection: &model.Ejection{EjectedOn: why, EjectedAt: at}},
		{AdmitRatio: model.RatioOf(.5), Mode: inspect.RetryNone, Source: inspect.SourceCluster},
	} {
		e.Publish(a)
	}
	var got []string
	for _, d := range s.Log().Decisions() {
		text, err := json.Marshal(d)
		if err != nil || strings.Contains(string(text), `"avoided":{"share":`) != (d.Ejection != nil) {
			t.Errorf("as JSON: %s, %v", text, err)
		}
		told := fmt.Sprintf("%v %s %.1f %d", d.Source, d.State, d.AdmitRatio, d.Evidence.Reporters)
		if a := d.Ejection; a != nil {
			told += fmt.Sprintf(": %.1f %v by %v for %v", a.Share, a.Fault, a.Source, a.Age.Round(time.Minute))
		}
		got = append(got, told)
	}
	want := "cluster closed 1.0 5: 0.9 slow by cluster for 1m0s, cluster dimmed 0.5 0, cluster dimmed 0.5 0: 0.0 slow by cluster for 1m0s"
	if strings.Join(got, ", ") != want {
		t.Errorf("got %s, want %s", strings.Join(got, ", "), want)
	}
}

// TestProbesDoNotFloodTheLog checks that the log omits changes of the retry mode at an ejected
// endpoint, and catches up when the ejection ends.
func TestProbesDoNotFloodTheLog(t *testing.T) {
	s := NewService("svc")
	e := s.Endpoint("a")
	well := model.Advice{AdmitRatio: model.AdmitAll}
	ratio := model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio, Source: inspect.SourceCluster}
	none := model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster}
	dimmed := model.Advice{AdmitRatio: model.RatioOf(.5), Mode: inspect.RetryNone, Source: inspect.SourceCluster}
	avoided := func(a model.Advice) model.Advice {
		a.Eject, a.Fault = model.RatioOf(.9), inspect.FaultHangs
		return a
	}
	e.Publish(ratio)
	for range 100 {
		for _, a := range []model.Advice{none, ratio, well, none} {
			e.Publish(avoided(a))
		}
	}
	for _, a := range []model.Advice{avoided(dimmed), avoided(ratio), avoided(none), none, well} {
		e.Publish(a)
	}
	var got []string
	for _, d := range s.Log().Decisions() {
		told := fmt.Sprintf("%s %v", d.State, d.Retries)
		if d.Ejection != nil {
			told = fmt.Sprintf("avoided %.1f", d.Ejection.Share)
		}
		got = append(got, told)
	}
	const want = "closed ratio, avoided 0.9, closed all, dimmed none, closed ratio, closed none, avoided 0.0, closed all"
	if strings.Join(got, ", ") != want {
		t.Errorf("got %s, want %s", strings.Join(got, ", "), want)
	}
}

// TestDecisionIsLoggedBeforeAdvice checks that a refused caller finds the decision in the log.
func TestDecisionIsLoggedBeforeAdvice(t *testing.T) {
	s := NewService("svc")
	e := s.Endpoint("a")
	const rounds = 20_000
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := uint64(1); n <= rounds; n++ {
			phi := model.RatioOf(.2)
			if n%2 == 0 {
				phi = model.AdmitAll
			}
			e.Publish(model.Advice{AdmitRatio: phi, Mode: inspect.RetryNone, Source: inspect.SourceCluster, Tag: n, Evidence: inspect.Evidence{Outcomes: n}})
		}
	})
	for followed := uint64(0); followed < rounds; {
		followed = e.Advice().Evidence.Outcomes
		log := s.Log().Decisions()
		if followed > 0 && (len(log) == 0 || log[len(log)-1].Evidence.Outcomes < followed) {
			t.Fatalf("decision %d is followed and not told", followed)
		}
	}
	wg.Wait()
}
