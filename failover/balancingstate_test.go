package failover

import (
	"context"
	"testing"
)

// A group that has only ever had one endpoint keeps no state for outlier detection. While a second
// one is added, a call may find detection enabled although it still uses the old endpoint table.
func TestCallWhileTheSecondEndpointIsAdded(t *testing.T) {
	g, err := New("svc", Config{Endpoints: []Endpoint{{Name: "a"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	old := g.table.Load()
	if old.targets[0].outcomes != nil || g.balancing.Load() != nil {
		t.Error("a single endpoint is ready to be compared")
	}
	if err := g.Update([]Endpoint{{Name: "a"}, {Name: "b"}}); err != nil {
		t.Fatal(err)
	}
	both := g.table.Swap(old)
	if err := g.Do(t.Context(), func(context.Context, Endpoint) error { return nil }); err != nil {
		t.Error(err)
	}
	g.table.Store(both)
	if !g.detectsOutliers() || both.targets[0].outcomes == nil || both.targets[1].outcomes == nil {
		t.Error("two endpoints are not compared")
	}
}
