package upstream

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// reroutes is a RoutingWatcher that counts its notifications.
type reroutes int

func (n *reroutes) Rerouted() { *n++ }

// TestWatchRouting checks that a watcher is called for changes of routing overrides, and for
// nothing else, until it stops watching.
func TestWatchRouting(t *testing.T) {
	s := NewService("svc")
	var notified reroutes
	group := s.AddGroup(false)
	group.WatchRouting(&notified)
	e := s.Endpoint("a")
	drain := &inspect.Override{Kind: inspect.Drain}
	for i, tc := range []struct {
		a    model.Advice
		want reroutes
	}{
		{model.Advice{AdmitRatio: model.AdmitAll}, 0},
		{model.Advice{AdmitRatio: 9, Routing: drain}, 1},
		{model.Advice{AdmitRatio: 10, Routing: drain}, 1},
		{model.Advice{AdmitRatio: 10}, 2},
	} {
		if e.Publish(tc.a); notified != tc.want {
			t.Errorf("%d notifications after advice %d", notified, i)
		}
	}
	group.Close()
	if e.Publish(model.Advice{AdmitRatio: model.AdmitAll, Routing: drain}); notified != 2 {
		t.Error("a notification arrived after Close")
	}
}
