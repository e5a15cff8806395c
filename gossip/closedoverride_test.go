package gossip

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

func TestOverridesExpireAfterClose(t *testing.T) {
	nettest.SkipUnderRace(t)
	for kind, endpoint := range map[inspect.OverrideKind]string{
		Freeze: "eu", ForceClosed: "eu", Prefer: "eu", ForceOpen: "us", Drain: "us", RetriesOff: "", LocalRules: "",
	} {
		for mode, activePassive := range map[string]*failover.ActivePassive{"ordinary": nil, "active-passive": {TwoWay: true}} {
			t.Run(kind.String()+" "+mode, func(t *testing.T) {
				nettest.InVirtualTime(t, func(t testing.TB) { overrideExpiresAfterClose(t, kind, endpoint, activePassive) })
			})
		}
	}
}

func overrideExpiresAfterClose(t testing.TB, kind inspect.OverrideKind, endpoint string, activePassive *failover.ActivePassive) {
	key, operators := operator(1)
	m := join(t, Config{Operators: operators})
	g, err := failover.New("payments", failover.Config{
		Cluster: m, ActivePassive: activePassive, Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	plain := breaker.New("us", breaker.Config{Service: "payments", Cluster: m})
	o := anOrder(kind)
	o.Endpoint = endpoint
	o.Expires = o.Issued.Add(time.Minute)
	if _, err := m.PlaceOverride(signed(t, key, o)); err != nil {
		t.Fatal(err)
	}
	time.Sleep(20 * time.Second)
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	if len(m.Overrides()) != 1 {
		t.Error("the override has ended before its time")
	}

	time.Sleep(time.Minute)
	if len(m.Overrides()) != 0 || diagnostics.Of(m).Health().Overrides != 0 {
		t.Error("the override is still listed")
	}
	if g.Explain().Shadow {
		t.Error("the group is still in shadow mode")
	}
	if err := plain.Do(t.Context(), func(context.Context) error { return nil }); err != nil {
		t.Error(err)
	}
	for range 20 {
		time.Sleep(time.Second)
		err = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			if e.Name == "eu" {
				return &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}
			return nil
		})
	}
	if err != nil {
		t.Errorf("the group does not fail over: %v", err)
	}
}
