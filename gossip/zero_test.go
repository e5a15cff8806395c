package gossip

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

func TestZeroClusterKnowsNothing(t *testing.T) {
	c := new(Cluster)
	if c.Name() != "" || c.Zone() != "" || c.SetKeys(nil) != nil {
		t.Error("a zero cluster has a name, a zone or keys")
	}
	if n := len(diagnostics.Of(c).Endpoints()) + len(diagnostics.Of(c).Decisions(1)) + len(diagnostics.Of(c).Budgets()) + len(diagnostics.Of(c).Verdicts()) + len(c.Incidents()) + len(diagnostics.Of(c).History("", time.Time{}).Series); n != 0 {
		t.Errorf("a zero cluster tells of %d things", n)
	}
}
