package monitor

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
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
