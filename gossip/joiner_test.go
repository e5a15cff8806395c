package gossip

import (
	"net/netip"
	"slices"
	"testing"
)

func TestFirstPassPicksEverySeedOnce(t *testing.T) {
	var seeds, picked []netip.AddrPort
	for port := range uint16(10) {
		seeds = append(seeds, netip.AddrPortFrom(netip.IPv6Loopback(), port+1))
	}
	j := &joiner{alone: func() bool { return true }}
	for _, want := range []int{7, 4, 1, 0, 0} {
		addrs, untried := j.pick(slices.Clone(seeds))
		if picked = append(picked, addrs...); untried != want {
			t.Errorf("%d seeds are untried; want %d", untried, want)
		}
	}
	if want := slices.Concat(seeds, seeds[:seedsPerRound]); !slices.Equal(picked, want) {
		t.Errorf("got %v; want %v", picked, want)
	}
}
