package failover_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// shadowAndOrdinary returns two groups of one service, and the service of each of the given routes.
// An operator has drained endpoint "a" of these routes.
func shadowAndOrdinary(t *testing.T, routes ...string) (shadow, ordinary *failover.Group, services []*upstream.Service) {
	c := grouptest.Quick("a", "b")
	c.Cluster = gossiptest.New()
	ordinary = grouptest.New(t, c)
	c.Shadow = true
	shadow = grouptest.New(t, c)
	t.Cleanup(func() {
		shadow.Close()
		ordinary.Close()
	})
	for _, name := range routes {
		s := upstream.Resolve(c.Cluster, "svc/"+name)
		grouptest.Advise(s, "a", grouptest.Overridden(model.Overrides{Routing: grouptest.Override(inspect.Drain)}))
		services = append(services, s)
	}
	return shadow, ordinary, services
}

// TestRoutesOfAShadowGroupAndAnOrdinaryOne checks the lock order. A new route of the shadow group
// suspends the drain, so the ordinary group's route locks its directory on that goroutine.
func TestRoutesOfAShadowGroupAndAnOrdinaryOne(t *testing.T) {
	var routes []string
	for i := range 12 {
		routes = append(routes, fmt.Sprint("route-", i))
	}
	shadow, ordinary, _ := shadowAndOrdinary(t, routes...)
	for _, name := range routes[:len(routes)/2] {
		wants(t, ordinary.Route(name), true, []string{"b"})
	}

	var wg sync.WaitGroup
	for _, name := range routes {
		for _, g := range []*failover.Group{shadow, ordinary} {
			wg.Go(func() { g.Route(name) })
			wg.Go(func() {
				if err := g.Route(name).Update(grouptest.Quick("a", "b").Endpoints); err != nil {
					t.Error(err)
				}
			})
		}
	}
	wg.Wait()
	for _, name := range routes {
		wants(t, ordinary.Route(name), true, []string{"a"})
	}

	shadow.Close()
	for _, name := range routes {
		wants(t, ordinary.Route(name), true, []string{"b"})
	}
}

type onReroute func()

func (f onReroute) Rerouted() { f() }

// TestCloseWhileARouteJoinsItsService checks that the directory is not locked while a new route
// notifies other groups, and that a route which comes too late leaves no settings behind.
func TestCloseWhileARouteJoinsItsService(t *testing.T) {
	shadow, ordinary, services := shadowAndOrdinary(t, "reports")
	reports := ordinary.Route("reports")
	other := services[0].AddGroup(false)
	defer other.Close()
	other.WatchRouting(onReroute(func() { shadow.Close() }))

	if got := shadow.Route("reports"); got != shadow {
		t.Errorf("the closed group has the new route %s", got.Service())
	}
	wants(t, reports, true, []string{"b"})
}
