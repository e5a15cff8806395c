package heterogeneous

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

type signer = func(ctx context.Context, host string, at time.Duration) error

// expires returns a signer that fails for some hosts from 5 s on.
func expires(hosts string, until time.Duration) signer {
	return func(_ context.Context, host string, at time.Duration) error {
		if strings.Contains(hosts, host) && 5*sec <= at && at < until {
			return errors.New("the secret has expired")
		}
		return nil
	}
}

func TestASignerCausesASwitchOnlyIfThatHelps(t *testing.T) {
	type customerKey struct{}
	shared, active := expires("a.test b.test", 20*sec), expires("a.test", time.Hour)
	oneCustomer := func(ctx context.Context, host string, at time.Duration) error {
		if ctx.Value(customerKey{}) == nil {
			return nil
		}
		return shared(ctx, host, at)
	}
	needsCustomer := func(ctx context.Context, host string, at time.Duration) error {
		_ = ctx.Value(customerKey{}).(string)
		return active(ctx, host, at)
	}
	hangs := func(ctx context.Context, host string, at time.Duration) error {
		if active(ctx, host, at) != nil {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	withCustomer := func(c call) call {
		return func(ctx context.Context) error { return c(context.WithValue(ctx, customerKey{}, "1")) }
	}
	for name, c := range map[string]struct {
		sign     signer
		oneWay   bool
		switches int32
	}{
		"the active endpoint's key": {sign: active, switches: 1},
		"the same with OneWay":      {sign: active, oneWay: true},
		"the same for 3 s":          {sign: expires("a.test", 8*sec)},
		"a shared token service":    {sign: shared},
		"its recovery during the probes": {sign: func(ctx context.Context, host string, at time.Duration) error {
			time.Sleep(300 * ms)
			return expires("a.test b.test", 9550*ms)(ctx, host, at)
		}},
		"one customer's key":                    {sign: oneCustomer},
		"a hang at the active endpoint":         {sign: hangs, switches: 1},
		"a signer that needs the call's values": {sign: needsCustomer, switches: 1},
	} {
		for _, protocol := range []string{"HTTP", "gRPC"} {
			t.Run(name+"/"+protocol, func(t *testing.T) {
				nettest.SkipUnderRace(t)
				nettest.InVirtualTime(t, func(t testing.TB) {
					var switches atomic.Int32
					w := world{a: healthy, b: healthy, write: true, sign: c.sign, around: withCustomer}
					w.config.ActivePassive = &failover.ActivePassive{TwoWay: !c.oneWay}
					if c.oneWay {
						w.config.HealthCheck.Check = func(context.Context, failover.Endpoint) error { return nil }
					}
					w.config.Retry.AttemptTimeout = sec
					w.config.Hooks.Switched = func(failover.Active) { switches.Add(1) }
					w.run(t, protocol, []*gossip.Cluster{nil}, 300, 100*ms)
					if n := switches.Load(); n != c.switches {
						t.Errorf("%d switches, want %d", n, c.switches)
					}
				})
			})
		}
	}
}
