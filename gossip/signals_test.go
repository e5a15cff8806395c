package gossip

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// The tests in this file check that a process is notified of each change in the coordination before
// the first request fails because of it. They use incidents of every kind, and check the sequence of
// events, not their timing. With SLOW=1 they all run on real sockets.

// TestSignalsOfAStall is incident S1: the server stalls.
func TestSignalsOfAStall(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testSignalsOfAStall)
}

func testSignalsOfAStall(t testing.TB) {
	s := newScene(t.Context(), t, 5)
	s.serve("payments")
	s.stall()
	s.waitRefused(5)
	s.recover()
	s.check()
}

// TestSignalsOfASplit is incident S8: the gossip network is partitioned 60 to 40 while the server
// stalls. One aggregator is on the smaller side, which has to choose the others anew.
func TestSignalsOfASplit(t *testing.T) {
	testenv.SlowOnly(t, "takes 20 seconds")
	t.Parallel()
	faulty := nettest.NewFaulty(1)
	s := newScene(network.With(t.Context(), faulty.Open), t, 8) // enough members that three probes a second do not suffice for the smaller side
	s.serve("payments")
	s.stall()
	s.waitRefused(5)
	stewards := s.stewarded
	far := []*process{s.find(stewards[2])}
	for _, p := range s.patients {
		if len(far) < 3 && !slices.Contains(stewards, p.cluster.name) {
			far = append(far, p)
		}
	}
	var ports []int
	for _, p := range far {
		ports = append(ports, int(netip.MustParseAddrPort(p.cluster.Addr()).Port()))
	}
	faulty.Split(ports...)
	s.waitFor("the sides to miss each other", func(p *process) bool { return p.cluster.Health().Missing > 0 })
	s.waitRefused(5)
	s.recover()
	s.check()
}

// TestSignalsOfAggregatorCrashes crashes two aggregators, one after the other, while the server
// stalls. The remaining members have only one aggregator until replacements take over.
func TestSignalsOfAggregatorCrashes(t *testing.T) {
	testenv.SlowOnly(t, "takes up to 15 seconds")
	for crashes := 1; crashes <= 2; crashes++ {
		t.Run(fmt.Sprint(crashes), func(t *testing.T) {
			t.Parallel()
			s := newScene(t.Context(), t, 5)
			s.serve("payments")
			s.stall()
			s.waitRefused(5)
			for _, name := range s.stewarded[:crashes] {
				s.crash(s.find(name))
			}
			s.waitFor("the crash to be noticed", func(p *process) bool { return p.cluster.Health().Members == 5-crashes })
			s.waitRefused(5)
			s.recover()
			s.check()
		})
	}
}

// TestSignalsOfALiar is incident S9: one aggregator sends false verdicts. While the server is
// healthy, they must not cause a refusal. The disagreement must be reported before any request is
// refused.
func TestSignalsOfALiar(t *testing.T) {
	testenv.SlowOnly(t, "takes some seconds of fleets on sockets")
	for name, lie := range map[string]wire.VerdictRow{
		"closed to all": {AdmitRatio: model.RatioOf(.001), Mode: inspect.RetryNone, State: wire.Throttled, Reporters: 5, Failures: 90, Outcomes: 90, Window: time.Second},
		"all is well":   {AdmitRatio: model.AdmitAll, Reporters: 5, Outcomes: 90, Window: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t.Context(), t, 4)
			liar := s.lies(lie)
			disagrees := func(h *diagnostics.Health) bool {
				return slices.ContainsFunc(h.Disagreements, func(d diagnostics.Disagreement) bool { return d.Aggregator == liar })
			}
			if lie.AdmitRatio < model.AdmitAll {
				s.waitFor("the lie to be noticed", func(p *process) bool { h := diagnostics.Of(p.cluster).Health(); return disagrees(&h) })
				if n := s.log.count(-1, func(l line) bool { return l.what == "failure" }); n > 0 {
					t.Errorf("%d requests failed for what one steward says", n)
				}
			}
			s.stall()
			s.waitRefused(5)
			s.recover()
			s.check()
			for _, p := range s.patients {
				lines := s.log.of(p.id)
				told := slices.IndexFunc(lines, func(l line) bool { return l.what == "health" && disagrees(&l.health) })
				failed := slices.IndexFunc(lines, func(l line) bool { return l.what == "failure" })
				if told < 0 || told > failed {
					t.Errorf("member %d: the first failure is line %d, that somebody disagrees is line %d", p.id, failed, told)
				}
			}
		})
	}
}

// lies adds a member that becomes an aggregator of the service and repeats the same verdict for ever.
// It returns the member's name.
func (s *scene) lies(row wire.VerdictRow) string {
	s.t.Helper()
	d := bench(s.t)
	if _, err := d.c.ml.Load().Join([]string{s.patients[0].cluster.Addr()}); err != nil {
		s.t.Fatal(err)
	}
	s.waitFor("the liar to be known", func(p *process) bool { return p.cluster.Health().Members == len(s.patients)+1 })
	service := "svc"
	for i := 0; !slices.Contains(s.patients[0].top(service), d.c.name); i++ {
		service = fmt.Sprint("svc-", i)
	}
	row.Service, row.Endpoint = service, "a"
	s.background(func(stop <-chan struct{}) {
		every := time.NewTicker(tick)
		defer every.Stop()
		for seq := uint64(1); ; seq++ {
			for _, p := range s.patients {
				_ = d.c.send(memberlist.Address{Addr: p.cluster.Addr(), Name: p.cluster.name}, verdictsBy(s.t, d.c.name, seq, row))
			}
			select {
			case <-stop:
				return
			case <-every.C:
			}
		}
	})
	s.serve(service)
	return d.c.name
}
