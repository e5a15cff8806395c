package failover

import (
	"context"
	"testing"
)

// A group that has had one endpoint only keeps nothing to compare it with others. While it gets a second one, a call may find that
// it compares already, although the routes are still the old ones.
func TestCallWhileTheFirstSiblingComes(t *testing.T) {
	g, err := New("svc", Config{Endpoints: []Endpoint{{Name: "a"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	old := g.routes.Load()
	if old.targets[0].ended != nil || g.balancing.Load() != nil {
		t.Error("a single endpoint is ready to be compared")
	}
	if err := g.Update([]Endpoint{{Name: "a"}, {Name: "b"}}); err != nil {
		t.Fatal(err)
	}
	both := g.routes.Swap(old)
	if err := g.Do(t.Context(), func(context.Context, Endpoint) error { return nil }); err != nil {
		t.Error(err)
	}
	g.routes.Store(both)
	if !g.detectsOutliers() || both.targets[0].ended == nil || both.targets[1].ended == nil {
		t.Error("two endpoints are not compared")
	}
}
