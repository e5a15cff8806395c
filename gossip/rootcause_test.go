package gossip

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
)

func TestOnlyAFailureOfItsRequestsIsAMembersFailingDependency(t *testing.T) {
	finding := func(service string, kind inspect.CulpritKind, affected, tolerated bool) culprit.Finding {
		return culprit.Finding{Service: service, Culprit: inspect.Culprit{Kind: kind}, Affected: affected, Tolerated: tolerated}
	}
	findings := []culprit.Finding{
		finding("ads", inspect.CulpritService, true, true),
		finding("search", inspect.CulpritEndpoint, false, false),
		finding("tax", inspect.CulpritNetworkPath, true, false),
		finding("db", inspect.CulpritService, true, false),
	}
	if got := failingDependency(findings); got != "db" {
		t.Errorf("got %q", got)
	}
}
