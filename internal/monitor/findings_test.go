package monitor

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func TestHarmlessFindings(t *testing.T) {
	tests := []struct {
		name    string
		culprit model.Culprit
		found   bool
	}{
		{"a bad pod is named", model.Culprit{Kind: model.CulpritEndpoint, Endpoint: "a"}, true},
		{"a dependency that its siblings reach is not", model.Culprit{Kind: model.CulpritDependency, Chain: []string{"db"}}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := &Service{Service: upstream.NewService("stock"), problem: new(problem)}
			st := &model.ServiceStatus{Cause: model.CauseFailing, Impact: model.ImpactSucceeding, Culprit: tt.culprit}
			if f := s.currentFinding(st, "web"); (f.Service != "") != tt.found {
				t.Errorf("the finding is %+v", f)
			}
		})
	}
}

func TestWhomAStarvedProcessNames(t *testing.T) {
	for tick, want := range map[counts]string{{timedOut: 3}: "web", {unsent: 3}: "web", {failed: 3}: "stock"} {
		s := &Service{Service: upstream.NewService("stock"), problem: new(problem)}
		s.finding.affected = minAffectedCalls
		st := &model.ServiceStatus{Cause: model.CauseFailing, Impact: model.ImpactFailing, Culprit: model.Culprit{Kind: model.CulpritService}, SchedulingDelay: time.Second}
		s.finding.add(time.Now(), st, &census{tick: tick})
		if f := s.currentFinding(st, "web"); f.Service != want {
			t.Errorf("after %+v, the finding is %+v, want one about %s", tick, f, want)
		}
	}
}

func TestLingeringFindingLearnsOfABrokenPath(t *testing.T) {
	f := findingState{published: culprit.Finding{Service: "db", Culprit: model.Culprit{Kind: model.CulpritService}}}
	for status, want := range map[model.CulpritKind]model.CulpritKind{
		model.CulpritNetworkPath: model.CulpritNetworkPath,
		model.CulpritEndpoint:    model.CulpritService,
		"":                       model.CulpritService,
	} {
		got := f.lingering(&model.ServiceStatus{Impact: model.ImpactIdle, Culprit: model.Culprit{Kind: status}})
		if got.Service != "db" || got.Culprit.Kind != want {
			t.Errorf("with the culprit %q in the status, the finding is %+v, want the culprit %q", status, got, want)
		}
	}
}
