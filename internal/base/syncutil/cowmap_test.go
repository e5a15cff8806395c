package syncutil_test

import (
	"sync"
	"testing"

	"github.com/murmuration-go/murmuration/internal/base/syncutil"
)

// TestUpdate checks that no update is lost, and that a reader's map does not change.
func TestUpdate(t *testing.T) {
	var m syncutil.CopyOnWriteMap[string, int]
	m.Update(func(all map[string]int) { all["n"] = 1 })
	before := m.All()
	var wg sync.WaitGroup
	for range 100 {
		wg.Go(func() { m.Update(func(all map[string]int) { all["n"]++ }) })
	}
	if wg.Wait(); before["n"] != 1 || m.All()["n"] != 101 {
		t.Errorf("%v before the changes, and %v after them", before, m.All())
	}
}
