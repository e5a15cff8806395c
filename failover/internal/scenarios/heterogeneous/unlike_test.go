package heterogeneous

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

func TestUnlikeEndpoints(t *testing.T) {
	const all, transports = "HTTP gRPC Do", "HTTP gRPC"
	outage := healthy.except(5*sec, 9*sec, always(503, 5*ms))
	dead, cold := healthy.except(5*sec, time.Hour, always(503, ms)), healthy.except(0, 15*sec, always(404, ms))
	revoked := healthy.except(5*sec, time.Hour, always(401, 5*ms))
	hedged := failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: 50 * ms}}}
	timed := failover.Config{Retry: retry.Policy{AttemptTimeout: sec}}
	passive := failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}}
	for name, c := range map[string]struct {
		world
		protocols  string
		maxFailed  int // of 300 calls, unless calls is set
		calls      int // in 30 s
		maxLatency time.Duration
	}{
		"a pod with fast 404s":                 {world: world{a: always(404, 2*ms), b: always(200, 80*ms)}, protocols: all, maxFailed: 170},
		"the same under load":                  {world: world{a: always(404, 2*ms), b: always(200, 300*ms)}, protocols: "Do", calls: 6000, maxFailed: 3150},
		"a pod with fast 429s":                 {world: world{a: always(429, 2*ms), b: always(200, 300*ms), write: true}, protocols: transports, maxFailed: 60},
		"a hedge at a standby with 401":        {world: world{config: hedged, a: healthy.except(5*sec, 9*sec, always(200, 300*ms)), b: always(401, ms), standby: true}, protocols: all},
		"a hedge at a standby with 404":        {world: world{config: hedged, a: healthy.except(5*sec, 9*sec, always(200, 300*ms)), b: always(404, ms), standby: true}, protocols: all},
		"a hedged lookup of a missing key":     {world: world{config: hedged, a: healthy.except(5*sec, 5100*ms, always(404, time.Minute)), b: always(404, ms), standby: true}, protocols: all, maxFailed: 1, maxLatency: sec},
		"an outage beside a standby with 401":  {world: world{a: outage, b: always(401, ms), standby: true}, protocols: all, maxFailed: 55},
		"an outage beside a passive 401":       {world: world{config: passive, a: outage, b: always(401, ms)}, protocols: transports, maxFailed: 70},
		"an outage beside a dead passive":      {world: world{config: passive, a: outage, b: always(503, ms)}, protocols: all, maxFailed: 5},
		"404s at the new active endpoint":      {world: world{config: passive, a: dead, b: cold, write: true}, protocols: transports, maxFailed: 115},
		"404s at the standby":                  {world: world{a: dead, b: cold, standby: true, write: true}, protocols: transports, maxFailed: 105},
		"a slow promotion":                     {world: world{config: passive, a: healthy.except(5*sec, time.Hour, always(503, ms)), b: outage}, protocols: all, maxFailed: 5},
		"an outage without DNS":                {world: world{a: outage, dnsDownFrom: 4 * sec}, protocols: "HTTP HTTP2 gRPC", maxFailed: 10},
		"a hang without DNS":                   {world: world{config: timed, a: healthy.except(5*sec, 8*sec, always(200, time.Minute)), dnsDownFrom: 4 * sec}, protocols: "HTTP2 gRPC", maxFailed: 15},
		"a selected response":                  {world: world{a: healthy.except(5*sec, 9*sec, always(521, 5*ms)), retryOn: 521}, protocols: transports, maxFailed: 2},
		"a selected 404":                       {world: world{a: healthy.except(5*sec, 9*sec, always(404, 5*ms)), retryOn: 404}, protocols: transports, maxFailed: 40, maxLatency: 7 * sec},
		"a revoked key":                        {world: world{a: revoked, b: healthy, standby: true, failOn: 401}, protocols: transports},
		"a revoked key at the active endpoint": {world: world{config: passive, a: revoked, b: healthy, failOn: 401}, protocols: transports},
		"the only key is revoked":              {world: world{a: revoked, failOn: 401}, protocols: transports, maxFailed: 250},
		"the primary's signer fails":           {world: world{a: healthy, b: healthy, standby: true, write: true, sign: expires("a.test", time.Hour)}, protocols: transports, maxFailed: 45},
		"the active signer fails":              {world: world{config: passive, a: healthy, b: healthy, write: true, sign: expires("a.test", time.Hour)}, protocols: transports, maxFailed: 70},
	} {
		for protocol := range strings.FieldsSeq(c.protocols) {
			check := func(t testing.TB, members []*gossip.Cluster) {
				calls := cmp.Or(c.calls, 300)
				failed, longest := new(c.world).run(t, protocol, members, calls, 30*sec/time.Duration(calls))
				t.Logf("%d calls have failed, and the longest took %v", failed, longest)
				if maxLatency := cmp.Or(c.maxLatency, 10*sec); failed > c.maxFailed || longest > maxLatency {
					t.Errorf("want at most %d and %v", c.maxFailed, maxLatency)
				}
			}
			t.Run(name+"/"+protocol, func(t *testing.T) {
				nettest.SkipUnderRace(t)
				nettest.InVirtualTime(t, func(t testing.TB) { check(t, []*gossip.Cluster{nil}) })
			})
			t.Run(name+"/"+protocol+" in a cluster", func(t *testing.T) {
				testenv.ThoroughOnly(t)
				live.InFleet(t, 3, gossip.Config{Cluster: "unlike"}, check)
			})
		}
	}
}
