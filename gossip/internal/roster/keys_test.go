package roster

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

func TestNextKey(t *testing.T) {
	for _, test := range []struct {
		name    string
		lacking []int
		inUse   int
		used    time.Duration
		want    int
	}{
		{"all hold all", []int{0, 0}, 1, keyDwellTime, 0},
		{"all hold all since a moment ago", []int{0, 0}, 1, keyDwellTime - 1, 1},
		{"some lack the first", []int{1, 0}, 0, time.Hour, 1},
		{"some lack the second", []int{0, 3}, 1, 0, 0},
		{"no key suits all", []int{3, 2, 2}, 0, 0, 2},
		{"as many lack either", []int{2, 2}, 1, time.Hour, 1},
		{"as many lack either, and the first is in use", []int{2, 2}, 0, time.Hour, 1},
	} {
		c := keyChoice{test.lacking}
		if got := c.next(test.inUse, test.used); got != test.want {
			t.Errorf("%s: key %d, want %d", test.name, got, test.want)
		}
	}
}

// TestHolders checks that the counts always match the live members, as members join, change, send
// packets and leave.
func TestHolders(t *testing.T) {
	var all []string
	for _, key := range []string{"a", "b", "c", "of others"} {
		all = append(all, Fingerprint([]byte(key)))
	}
	property.Check(t, func(t *rapid.T) {
		own := slices.Clone(all[:3])
		r := New("self")
		r.SetKeys(own)
		names := rapid.SampledFrom([]string{"self", "m1", "m2", "m3", "m4"})
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			name := names.Draw(t, "name")
			port := uint16(rapid.IntRange(1, 4).Draw(t, "port"))
			node := &memberlist.Node{Name: name, Addr: net.IP{10, 0, 0, 1}, Port: port}
			switch rapid.SampledFrom([]string{"tells", "goes", "keys change"}).Draw(t, "what") {
			case "tells":
				keys := rapid.SliceOfNDistinct(rapid.SampledFrom(all), 1, -1, rapid.ID[string]).Draw(t, "keys")
				node.Meta = Meta{Keys: strings.Join(keys, "")}.Encode()
				r.NotifyJoin(node)
			case "goes":
				r.NotifyLeave(node)
			case "keys change":
				own = rapid.SliceOfNDistinct(rapid.SampledFrom(all), 2, -1, rapid.ID[string]).Draw(t, "own")
				r.SetKeys(own)
			}
		}
		want := make([]int, len(own))
		for _, p := range r.live {
			for i := range own {
				if !p.Self && !r.holders.match(p.Keys).has(i) {
					want[i]++
				}
			}
		}
		if !slices.Equal(r.holders.lacking, want) {
			t.Errorf("lacking %v, want %v", r.holders.lacking, want)
		}
	})
}
