package gossip

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// call makes a first attempt that succeeds or times out.
func call(e *upstream.Endpoint, ok bool) {
	const timeout = 100 * time.Millisecond
	spread := random.Uint32()
	e.CountDemand(spread)
	at := e.Send(e.Advice(), timeout, false, spread)
	if ok {
		at.End(model.Success, 5*time.Millisecond)
	} else {
		at.End(model.Slow, timeout)
	}
}

// TestMembersActAsOne lets each member see only a part of an endpoint's failures. All members must
// throttle that endpoint, none may throttle a healthy one, and Close must end the advice.
func TestMembersActAsOne(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testMembersActAsOne)
}

func testMembersActAsOne(t testing.TB) {
	a := join(t, Config{})
	all := []*hooked{a}
	for range 2 {
		all = append(all, join(t, Config{Seeds: []string{a.Addr()}, RequireSeeds: true}))
	}
	var bad, good []*upstream.Endpoint
	for _, m := range all {
		m.waitMembers(t, len(all))
		svc := upstream.Resolve(m, "payments")
		bad = append(bad, svc.Endpoint("eu"))
		good = append(good, svc.Endpoint("us"))
	}
	// The first verdict may rest on one member's report, if the others arrive a tick later.
	pooled := func(adv *model.Advice) bool {
		return adv.Source == inspect.SourceCluster && adv.FreshVerdicts >= 2 && adv.Evidence.Reporters >= 2
	}
	clustertest.Poll(t, "all members to throttle on pooled evidence", func() bool {
		throttled := 0
		for i := range all {
			for range 4 {
				call(bad[i], false)
				call(good[i], true)
			}
			if adv := bad[i].Advice(); adv.AdmitRatio < model.AdmitAll && pooled(adv) {
				throttled++
			}
		}
		return throttled == len(all)
	})
	for _, e := range bad {
		if adv := e.Advice(); clock.Now()-adv.AsOf > 5*time.Second || adv.AsOf > clock.Now() {
			t.Errorf("advice is of %v, now is %v", adv.AsOf, clock.Now())
		}
	}
	for i, m := range all {
		if adv := good[i].Advice(); adv.InForce() {
			t.Errorf("advice on the other endpoint: %+v", adv)
		}
		// Retry budgets depend on this rate.
		clustertest.Poll(t, "the load", func() bool {
			call(good[i], true)
			return upstream.Resolve(m, "payments").ClusterSize().Rate() > 0
		})
	}
	m := all[2]
	clustertest.Poll(t, "full coverage", func() bool {
		for i := range all {
			call(good[i], true)
			call(bad[i], false)
		}
		h := diagnostics.Of(m).Health()
		return h.Endpoints == 2 && h.Coverage == 1 && h.Mode == ModeCoordinated
	})
	h := diagnostics.Of(m).Health()
	if h.Sent == 0 || h.Received == 0 || h.Cast == 0 || h.SendErrors > 0 || h.PacketsIn == 0 || h.PacketsOut == 0 {
		t.Errorf("health %+v", h)
	}
	for kind, n := range h.Malformed {
		if n > 0 {
			t.Errorf("%d messages are malformed: %s", n, kind)
		}
	}

	was := *bad[2].Advice()
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	if adv := bad[2].Advice(); adv.InForce() || adv.FreshVerdicts != 0 || adv.Tag == was.Tag {
		t.Errorf("advice after close %+v", adv)
	}
}
