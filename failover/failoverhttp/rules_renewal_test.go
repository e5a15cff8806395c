package failoverhttp

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

func TestCopiesOfRemovedEndpointsAreDropped(t *testing.T) {
	g, base := groupOf(t, "http://first.test"), new(http.Transport)
	pools := newConnPools(g, base, base)
	for _, pod := range []string{"a", "b", "c"} {
		endpoints := []failover.Endpoint{{Name: pod}, {Name: "stays"}}
		if err := g.Update(endpoints); err != nil {
			t.Fatal(err)
		}
		pools.renew("stays", base)
		pools.renew(pod, base)
	}
	got, want := slices.Sorted(maps.Keys(pools.renewed.All())), []string{"c", "stays"}
	if !slices.Equal(got, want) {
		t.Errorf("there are copies for %v, want %v", got, want)
	}
}
