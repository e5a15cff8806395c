package monitor

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func TestHarmlessFindings(t *testing.T) {
	tests := []struct {
		name    string
		culprit inspect.Culprit
		found   bool
	}{
		{"a bad pod is named", inspect.Culprit{Kind: inspect.CulpritEndpoint, Endpoint: "a"}, true},
		{"a dependency that its siblings reach is not", inspect.Culprit{Kind: inspect.CulpritDependency, Chain: []string{"db"}}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := &Service{Service: upstream.NewService("stock"), problem: new(problem)}
			st := &inspect.Service{Cause: inspect.CauseFailing, Impact: inspect.ImpactSucceeding, Culprit: tt.culprit}
			if f := s.currentFinding(st, "web"); (f.Service != "") != tt.found {
				t.Errorf("the finding is %+v", f)
			}
		})
	}
}

func TestLingeringFindingLearnsOfABrokenPath(t *testing.T) {
	f := findingState{published: culprit.Finding{Service: "db", Culprit: inspect.Culprit{Kind: inspect.CulpritService}}}
	for status, want := range map[inspect.CulpritKind]inspect.CulpritKind{
		inspect.CulpritNetworkPath: inspect.CulpritNetworkPath,
		inspect.CulpritEndpoint:    inspect.CulpritService,
		"":                         inspect.CulpritService,
	} {
		got := f.lingering(&inspect.Service{Impact: inspect.ImpactIdle, Culprit: inspect.Culprit{Kind: status}})
		if got.Service != "db" || got.Culprit.Kind != want {
			t.Errorf("with the culprit %q in the status, the finding is %+v, want the culprit %q", status, got, want)
		}
	}
}

func TestSpareEndpointNeedsMoreThanTimeouts(t *testing.T) {
	for _, tt := range []struct {
		name  string
		spare bool
		ticks []counts
		want  faultState
	}{
		{"a preferred endpoint times out", false, []counts{{timedOut: 5}}, suspected},
		{"a spare one times out", true, []counts{{timedOut: 5}, {ok: 2, timedOut: 3}}, onlyFull},
		{"and then returns an error", true, []counts{{timedOut: 5}, {failed: 1}}, suspected},
	} {
		var f findingState
		w := New(Watcher{})
		e := &Endpoint{Endpoint: upstream.NewService("pay").Endpoint("a"), outcomes: outcomes{spare: tt.spare}}
		for _, tick := range tt.ticks {
			f.addEndpoint(w, e, &tick)
		}
		if got := f.endpoints["a"].state; got != tt.want {
			t.Errorf("%s: the state is %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestQuotaIsFoundOnlyWhileItFailsCalls(t *testing.T) {
	s := &Service{Service: upstream.NewService("bank"), problem: new(problem)}
	s.QuotaRejected("plan")
	for calls, want := range map[inspect.CallCounts]string{
		{Succeeded: 80, Failed: 20, Rejected: 20}: "plan",
		{Succeeded: 80, Failed: 20, Rejected: 5}:  "",
		{Succeeded: 80, Failed: 20}:               "",
		{Succeeded: 80, Waited: 20}:               "",
		{Succeeded: 80}:                           "",
	} {
		if f := s.currentFinding(&inspect.Service{Impact: model.ImpactOf(calls), Calls: calls}, "orders"); f.Quota != want {
			t.Errorf("with the calls %+v, the finding is %+v", calls, f)
		}
	}
}

func TestSlowSuccessesProlongTheFaultOfAnOverloadedEndpoint(t *testing.T) {
	for _, tt := range []struct {
		name   string
		spare  bool
		lately time.Duration
		first  counts
		goesOn bool
	}{
		{"a preferred endpoint stays slow", false, 4 * time.Second, counts{timedOut: 5}, true},
		{"it is as fast as usual", false, time.Second, counts{timedOut: 5}, false},
		{"it has never failed", false, 4 * time.Second, counts{ok: 5}, false},
		{"a spare one stays slow", true, 4 * time.Second, counts{timedOut: 5}, false},
	} {
		var f findingState
		w := New(Watcher{})
		st := &inspect.Endpoint{Cause: inspect.CauseOverloaded, Spare: tt.spare}
		is := conditionOf(st, model.Speed{Lately: tt.lately, Usually: time.Second})
		e := &Endpoint{Endpoint: upstream.NewService("pay").Endpoint("a"), outcomes: outcomes{spare: tt.spare, condition: is}}
		f.addEndpoint(w, e, &tt.first)
		for range 8 {
			w.at = w.at.Add(time.Second)
			f.addEndpoint(w, e, &counts{ok: 20})
		}
		x := f.endpoints["a"]
		if got := x != nil && !x.isOver(w.at); got != tt.goesOn {
			t.Errorf("%s: the fault is %+v", tt.name, x)
		}
	}
}

func TestDeadPrimaryKeepsItsFindingUntilItsCheckPasses(t *testing.T) {
	s := &Service{Service: upstream.NewService("db"), problem: new(problem)}
	w := New(Watcher{})
	dead := culprit.Finding{Service: "db", Culprit: inspect.Culprit{Kind: inspect.CulpritEndpoint, Endpoint: "a"}}
	s.finding.endpoints = map[string]*endpointFault{"a": {state: named, published: dead}}
	s.finding.lastCall = w.at
	check := func(seconds int, fails bool) (found bool) {
		s.NoteCheck(clock.Now(), "a", fails, time.Hour)
		for range seconds {
			w.at = w.at.Add(time.Second)
			s.updateEndpointFindings(w, &culprit.Finding{}, nil)
		}
		return len(s.finding.current()) > 0
	}
	if !check(60, true) {
		t.Error("the finding has ended with the calls")
	}
	s.finding.widen(w.at, w.at)
	if !check(1, true) {
		t.Error("the finding has ended with a fault of the service")
	}
	if check(5, false) {
		t.Error("the finding stays although the check passes")
	}
}
