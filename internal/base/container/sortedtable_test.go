package container

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

type entry struct {
	name  string
	value int
}

func (e *entry) Name() string { return e.name }

// TestTableIsAMapInOrder compares a SortedTable with a map.
func TestTableIsAMapInOrder(t *testing.T) {
	names := rapid.SampledFrom([]string{"", "a", "ab", "b", "c", "d", "e", "f", "g", "h", "i", "j"})
	property.Check(t, func(t *rapid.T) {
		var table SortedTable[*entry]
		all := map[string]*entry{}
		for i := range rapid.IntRange(0, 60).Draw(t, "steps") {
			name := names.Draw(t, "name")
			if rapid.Bool().Draw(t, "set") {
				e := &entry{name, i}
				table.Set(e)
				all[name] = e
			} else {
				table.Drop(name)
				delete(all, name)
			}
			if name = names.Draw(t, "asked"); table.Get(name) != all[name] {
				t.Fatalf("%q is %v, want %v", name, table.Get(name), all[name])
			}
		}
		if table.Len() != len(all) {
			t.Fatalf("there are %d, want %d", table.Len(), len(all))
		}
		var got []string
		for _, e := range table.All() {
			got = append(got, e.name)
		}
		if want := slices.Sorted(maps.Keys(all)); !slices.Equal(got, want) {
			t.Fatalf("%v in order, want %v", got, want)
		}
	})
}

// TestHintsMayBeStale checks that Get finds exactly the stored values while a large table grows and
// shrinks.
func TestHintsMayBeStale(t *testing.T) {
	var table SortedTable[*entry]
	all := map[string]*entry{}
	random := rand.New(rand.NewPCG(1, 1))
	for i := range 20_000 {
		name := strconv.Itoa(random.IntN(300))
		if grows := i/2500%2 == 0; grows == (random.IntN(20) > 0) {
			all[name] = &entry{name, i}
			table.Set(all[name])
		} else {
			table.Drop(name)
			delete(all, name)
		}
		for range 5 {
			if name = strconv.Itoa(random.IntN(300)); table.Get(name) != all[name] {
				t.Fatalf("step %d: %q is %v, want %v", i, name, table.Get(name), all[name])
			}
		}
	}
}
