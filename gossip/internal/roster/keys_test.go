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
		unheard bool
		inUse   int
		used    time.Duration
		want    int
	}{
		{"all hold all", []int{0, 0}, false, 1, keyDwellTime, 0},
		{"all hold all since a moment ago", []int{0, 0}, false, 1, keyDwellTime - 1, 1},
		{"some lack the first", []int{1, 0}, false, 0, time.Hour, 1},
		{"some lack the second", []int{0, 3}, false, 1, 0, 0},
		{"no key suits all", []int{3, 2, 2}, false, 0, 0, 2},
		{"as many lack either", []int{2, 2}, false, 1, time.Hour, 1},
		{"as many lack either, and the first is in use", []int{2, 2}, false, 0, time.Hour, 1},
		{"unheard, at first", []int{0, 0}, true, 1, keyDwellTime - 1, 1},
		{"unheard, the next one's turn", []int{0, 0}, true, 0, keyDwellTime, 1},
		{"unheard, the first one's turn", []int{0, 0}, true, 1, keyDwellTime, 0},
		{"unheard, one is out of the question", []int{0, 1, 0}, true, 0, keyDwellTime, 2},
		{"unheard, nothing to choose", []int{0, 1}, true, 0, keyDwellTime, 0},
		{"unheard, others need another", []int{1, 0}, true, 0, 0, 1},
	} {
		c := keyChoice{test.lacking, test.unheard}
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
			switch rapid.SampledFrom([]string{"tells", "is silent", "is heard", "goes", "keys change"}).Draw(t, "what") {
			case "tells":
				keys := rapid.SliceOfNDistinct(rapid.SampledFrom(all), 1, -1, rapid.ID[string]).Draw(t, "keys")
				node.Meta = Meta{Keys: strings.Join(keys, "")}.Encode()
				r.NotifyJoin(node)
			case "is silent":
				node.Meta = Meta{Zone: "z"}.Encode()
				r.NotifyJoin(node)
			case "is heard":
				r.RecordKey(AddrOf(node), rapid.SampledFrom(own).Draw(t, "key"))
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
				if p.keys != "" && !p.Self && !r.holders.match(p.keys).has(i) {
					want[i]++
				}
			}
		}
		if !slices.Equal(r.holders.lacking, want) {
			t.Errorf("lacking %v, want %v", r.holders.lacking, want)
		}
		for at, u := range r.holders.unknown {
			if p, ok := r.live[u.name]; !ok || p.keys != "" || p.Addr != at.String() {
				t.Errorf("%s at %v is still to be heard; on the list %v: %+v", u.name, at, ok, p)
			}
		}
	})
}
