package syncutil_test

import (
	"sync"
	"testing"

	"github.com/murmuration-go/murmuration/internal/base/syncutil"
)

// TestChange checks that no change is lost, and that what a reader has stays as it is.
func TestChange(t *testing.T) {
	var m syncutil.CopyOnWriteMap[string, int]
	m.Change(func(all map[string]int) { all["n"] = 1 })
	before := m.All()
	var wg sync.WaitGroup
	for range 100 {
		wg.Go(func() { m.Change(func(all map[string]int) { all["n"]++ }) })
	}
	if wg.Wait(); before["n"] != 1 || m.All()["n"] != 101 {
		t.Errorf("%v before the changes, and %v after them", before, m.All())
	}
}
