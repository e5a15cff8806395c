package upstream

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/model"
)

// TestWatchRouting checks that a watcher is called for changes of routing overrides, and for
// nothing else, until it stops watching.
func TestWatchRouting(t *testing.T) {
	s := NewService("svc")
	told := 0
	stop := s.WatchRouting(func() { told++ })
	e := s.Endpoint("a")
	drain := &model.Override{Kind: model.Drain}
	for i, tc := range []struct {
		a    model.Advice
		want int
	}{
		{model.Advice{Phi: model.PhiFull}, 0},
		{model.Advice{Phi: 9, Routing: drain}, 1},
		{model.Advice{Phi: 10, Routing: drain}, 1},
		{model.Advice{Phi: 10}, 2},
	} {
		if e.Publish(tc.a); told != tc.want {
			t.Errorf("told %d times after number %d", told, i)
		}
	}
	stop()
	if e.Publish(model.Advice{Phi: model.PhiFull, Routing: drain}); told != 2 {
		t.Error("told afterwards")
	}
}
