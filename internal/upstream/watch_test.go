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
		{model.Advice{AdmitRatio: model.AdmitAll}, 0},
		{model.Advice{AdmitRatio: 9, Routing: drain}, 1},
		{model.Advice{AdmitRatio: 10, Routing: drain}, 1},
		{model.Advice{AdmitRatio: 10}, 2},
	} {
		if e.Publish(tc.a); told != tc.want {
			t.Errorf("told %d times after number %d", told, i)
		}
	}
	stop()
	if e.Publish(model.Advice{AdmitRatio: model.AdmitAll, Routing: drain}); told != 2 {
		t.Error("told afterwards")
	}
}
