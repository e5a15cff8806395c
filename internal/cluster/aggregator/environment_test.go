package aggregator_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// called lets the first members call server 1, and the rest server 2.
func (b *bench) called(first int) {
	for i, m := range b.members {
		if m.row.Place.Target = 1; i >= first {
			m.row.Place.Target = 2
		}
	}
}

// TestTwoEnvironments checks that only failures at the server that most members call throttle the
// endpoint, and that the verdict names that server.
func TestTwoEnvironments(t *testing.T) {
	down := load{slow: 100}
	for name, test := range map[string]struct {
		loads []load // of four and three members
		dims  bool
	}{
		"staging stalls":    {[]load{well, well, well, well, down, down, down}, false},
		"production stalls": {[]load{down, down, down, down, well, well, well}, true},
	} {
		b := newBench(t, 7)
		b.called(4)
		b.ticks(20, well)
		if b.ticks(8, test.loads...); (b.d.State == wire.Throttled) != test.dims || b.d.Target != 1 {
			t.Errorf("%s: %v about server %d", name, b.d.State, b.d.Target)
		}
	}
}

// TestOwnServers checks that per-host proxies count as one endpoint, as does a server that all
// members call.
func TestOwnServers(t *testing.T) {
	b := newBench(t, 4)
	for i, m := range b.members {
		m.row.Place.Target = uint16(i + 1)
	}
	b.ticks(20, well)
	if b.ticks(8, load{slow: 100}); b.d.State != wire.Throttled || b.d.Target != 0 || b.d.Reporters != 4 {
		t.Errorf("a proxy for each: %+v", b.d)
	}
	b = newBench(t, 4)
	b.called(3)
	b.ticks(4, well)
	b.called(4)
	if b.ticks(4, well); b.d.Target != 0 || b.d.Reporters != 4 {
		t.Errorf("the odd one has changed its URL: %+v", b.d)
	}
	if b.d.AdmitRatio != model.AdmitAll {
		t.Errorf("phi is %v", b.d.AdmitRatio)
	}
}
