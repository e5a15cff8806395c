package heterogeneous

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/lastgood"
	"github.com/murmuration-go/murmuration/retry/priority"
)

// everywhere runs a test with each protocol, alone and in a cluster.
func everywhere(t *testing.T, test func(t testing.TB, protocol string, members []*gossip.Cluster)) {
	nettest.SkipUnderRace(t)
	for _, protocol := range []string{"HTTP", "gRPC", "Do"} {
		t.Run(protocol, func(t *testing.T) {
			nettest.InVirtualTime(t, func(t testing.TB) { test(t, protocol, []*gossip.Cluster{nil}) })
			live.InFleet(t, 3, gossip.Config{Cluster: "unlike"}, func(t testing.TB, members []*gossip.Cluster) { test(t, protocol, members) })
		})
	}
}

func cached(c call) call {
	cache, _ := lastgood.New(func(ctx context.Context, key int) (int, error) { return key, c(ctx) },
		lastgood.Config{FreshFor: sec, StaleFor: time.Hour, Definitive: func(error) bool { return false }})
	return func(ctx context.Context) error {
		_, _, err := cache.Get(ctx, 0)
		return err
	}
}

func TestLastGoodValueOutlastsALongOutage(t *testing.T) {
	everywhere(t, func(t testing.TB, protocol string, members []*gossip.Cluster) {
		w := world{a: healthy.except(5*sec, 35*sec, always(503, ms)), around: cached}
		if failed, longest := w.run(t, protocol, members, 200, 200*ms); failed > 0 || longest > 250*ms {
			t.Errorf("%d calls have failed, and the longest took %v", failed, longest)
		}
	})
}

// impatient gives a context all the marks that keep a call from waiting.
func impatient(ctx context.Context) context.Context {
	return retry.WithFailFast(priority.With(attempts.Serve(ctx, 1, true), priority.Sheddable))
}

func TestAnImpatientCallerFailsNoOtherWork(t *testing.T) {
	for name, around := range map[string]func(call) call{
		"Detach": func(c call) call {
			return func(ctx context.Context) error { return c(retry.Detach(impatient(ctx))) }
		},
		"lastgood": func(c call) call {
			c = cached(c)
			return func(ctx context.Context) error {
				go c(impatient(ctx))
				time.Sleep(ms)
				return c(ctx)
			}
		},
		"a new deadline": func(c call) call {
			return func(ctx context.Context) error {
				request, cancel := context.WithTimeout(ctx, 900*ms)
				defer cancel()
				ctx, cancel = context.WithTimeout(context.WithoutCancel(attempts.Serve(request, 0, false)), 10*sec)
				defer cancel()
				return c(ctx)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(t testing.TB, protocol string, members []*gossip.Cluster) {
				w := world{a: healthy.except(0, 6*sec, always(503, 5*ms)), around: around}
				if failed, _ := w.run(t, protocol, members, 12, 500*ms); failed > 0 {
					t.Errorf("%d calls have failed", failed)
				}
			})
		})
	}
}
