package scenarios

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestOutageOfAllEntriesDeposesNothing(t *testing.T) {
	testenv.ThoroughOnly(t)
	type fault = func(context.Context) error
	for name, c := range map[string]struct {
		primary, standby fault
		config           failover.ActivePassive
	}{
		"refused":                       {refusesConnections, refusesConnections, failover.ActivePassive{}},
		"dropped":                       {dropsRequests, dropsRequests, failover.ActivePassive{}},
		"the standby's check ends late": {refusesConnections, dropsRequests, failover.ActivePassive{CheckTimeout: 4 * time.Second}},
		"rare checks":                   {refusesConnections, refusesConnections, failover.ActivePassive{CheckInterval: 10 * time.Second}},
		"only standbys are checked":     {refusesConnections, refusesConnections, failover.ActivePassive{CheckStandbysOnly: true, CheckInterval: 5 * time.Second}},
	} {
		c.config.OneWay, c.config.HealthCheck = true, withChecks
		for i, n := range []int{1, 1, 1, 5} {
			t.Run(fmt.Sprint(name, "/", i), func(t *testing.T) {
				inPairFleet(t, n, &pairFleet{rate: 5, alone: n == 1, config: c.config}, func(_ *testing.T, f *pairFleet) {
					f.fail("standby", c.standby)
					time.Sleep(100 * time.Millisecond) // Checks in flight end.
					f.fail("primary", c.primary)
					time.Sleep(8*time.Second + time.Duration(i)*330*time.Millisecond)
					f.fail("standby", nil)
					time.Sleep(400 * time.Millisecond)
					f.fail("primary", nil)
					time.Sleep(12 * time.Second)
					f.wants("primary", 0)
				})
			})
		}
	}
}

func TestActivePassiveDisregardsABrokenCheck(t *testing.T) {
	testenv.ThoroughOnly(t)
	type results map[string]error
	everywhere := func(err error) results { return results{"primary": err, "standby": err} }
	unsupported := checker.Rejected(healthcheck.ErrCannotRun)
	for name, c := range map[string]struct {
		before, after results
		oneWay, moves bool
	}{
		"always broken":        {everywhere(grouptest.ErrDown), everywhere(grouptest.ErrDown), false, true},
		"breaks later":         {nil, everywhere(grouptest.ErrDown), false, true},
		"rejected":             {nil, everywhere(checker.Rejected(grouptest.ErrDown)), false, true},
		"unsupported":          {nil, everywhere(unsupported), false, true},
		"one way":              {nil, everywhere(grouptest.ErrDown), true, false},
		"one way, unsupported": {nil, everywhere(unsupported), true, false},
		"a replica":            {nil, results{"primary": grouptest.ErrDown, "standby": failover.ErrStandby}, false, false},
		"awaiting a promotion": {results{"standby": grouptest.ErrDown}, everywhere(grouptest.ErrDown), false, false},
	} {
		for _, n := range []int{1, 5} {
			t.Run(fmt.Sprint(name, "/", n), func(t *testing.T) {
				var current atomic.Pointer[results]
				current.Store(&c.before)
				check := func(_ context.Context, e failover.Endpoint) error { return (*current.Load())[e.Name] }
				fleet := &pairFleet{rate: 5, alone: n == 1, blindChecks: true, config: failover.ActivePassive{HealthCheck: check, TwoWay: !c.oneWay}}
				inPairFleet(t, n, fleet, func(_ *testing.T, f *pairFleet) {
					current.Store(&c.after)
					f.onlyCalls("primary", 12*time.Second)
					f.fail("primary", refusesConnections)
					time.Sleep(4 * time.Second)
					if c.moves {
						f.wants("standby", 1)
					} else {
						f.wants("primary", 0)
					}
				})
			})
		}
	}
}

func TestBrokenCheckIsReportedAndMovesNoQuietGroup(t *testing.T) {
	for _, c := range []struct {
		result  error
		warning string
	}{
		{grouptest.ErrDown, "fails at all endpoints"},
		{checker.Rejected(grouptest.ErrDown), "fails at all endpoints"},
		{checker.Rejected(healthcheck.ErrCannotRun), "does not support the health check"},
	} {
		inBubble(t, func(t *testing.T) {
			p := new(checkedPair)
			config := p.config()
			config.ActivePassive = &failover.ActivePassive{TwoWay: true}
			config.HealthCheck.Check = func(context.Context, failover.Endpoint) error { return c.result }
			g := checkedGroup(t, config)
			for range 3 {
				time.Sleep(20 * time.Second)
				wantServedBy(t, "primary", g)
			}
			p.wantLogged(t, c.warning)
		})
	}
}
