package gossip

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func (r *rootCauses) of(members ...roster.Member) []RootCause {
	r.outdated = true
	r.update(members)
	return r.reported
}

func TestRootCausesBesideEarlierReleases(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var r rootCauses
		began := time.Now()
		old := roster.Member{Name: "orders-1", Meta: roster.Meta{Program: "orders", Below: "stock db"}}
		withoutProgram := roster.Member{Name: "web-1", Meta: roster.Meta{Below: "orders"}}
		r.of(old)
		time.Sleep(time.Minute)
		all := r.of(old, withoutProgram)
		if len(all) != 1 || all[0].LookAt != "db" || !all[0].Since.Equal(began) || !slices.Equal(all[0].Affected, []string{"orders", "web-1"}) {
			t.Errorf("got %+v", all)
		}

		hang := culprit.Finding{Service: "db", Culprit: model.Culprit{Kind: model.CulpritService}, Cause: model.CauseUnresponsive, Since: began, Affected: true}
		current := roster.Member{Name: "stock-1", Meta: roster.Meta{Program: "stock", Below: "db", Findings: roster.EncodeFindings([]culprit.Finding{hang})}}
		if all = r.of(old, current); len(all) != 1 || !strings.HasPrefix(all[0].Says, "db has been unresponsive") || all[0].Members != 2 {
			t.Errorf("got %+v", all)
		}

		current.Leaving = true
		if all = r.of(current); all != nil {
			t.Errorf("a member that leaves still says %+v", all)
		}
	})
}

func TestOnlyAFailureOfItsRequestsIsAMembersFailingDependency(t *testing.T) {
	finding := func(service string, kind model.CulpritKind, affected, tolerated bool) culprit.Finding {
		return culprit.Finding{Service: service, Culprit: model.Culprit{Kind: kind}, Affected: affected, Tolerated: tolerated}
	}
	findings := []culprit.Finding{
		finding("ads", model.CulpritService, true, true),
		finding("search", model.CulpritEndpoint, false, false),
		finding("tax", model.CulpritNetworkPath, true, false),
		finding("db", model.CulpritService, true, false),
	}
	if got := failingDependency(findings); got != "db" {
		t.Errorf("got %q", got)
	}
}
