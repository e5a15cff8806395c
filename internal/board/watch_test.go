package board

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/facts"
)

// TestWatchRouting checks that a watcher is called for changes of routing orders, and for
// nothing else, until it stops watching.
func TestWatchRouting(t *testing.T) {
	s := NewService("svc")
	told := 0
	stop := s.WatchRouting(func() { told++ })
	e := s.Endpoint("a")
	drain := &facts.Override{Kind: facts.Drain}
	for i, tc := range []struct {
		a    facts.Advice
		want int
	}{
		{facts.Advice{Phi: facts.PhiFull}, 0},
		{facts.Advice{Phi: 9, Routing: drain}, 1},
		{facts.Advice{Phi: 10, Routing: drain}, 1},
		{facts.Advice{Phi: 10}, 2},
	} {
		if e.Publish(tc.a); told != tc.want {
			t.Errorf("told %d times after number %d", told, i)
		}
	}
	stop()
	if e.Publish(facts.Advice{Phi: facts.PhiFull, Routing: drain}); told != 2 {
		t.Error("told afterwards")
	}
}
