package gossip

import (
	"testing"
	"time"
)

func TestZeroClusterKnowsNothing(t *testing.T) {
	c := new(Cluster)
	if c.Name() != "" || c.Zone() != "" || c.SetKeys(nil) != nil {
		t.Error("a zero cluster has a name, a zone or keys")
	}
	if n := len(c.Endpoints()) + len(c.Decisions(1)) + len(c.Budgets()) + len(c.Verdicts()) + len(c.Incidents()) + len(c.History("", time.Time{}).Series); n != 0 {
		t.Errorf("a zero cluster tells of %d things", n)
	}
}
