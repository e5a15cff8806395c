package failover_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

var errDown = errors.New("down")

func named(names ...string) (list []failover.Endpoint) {
	for _, n := range names {
		list = append(list, failover.Endpoint{Name: n})
	}
	return list
}

// siblings makes all endpoints preferred. Their weights differ so much that the first endpoint gets
// all first attempts, and each further one gets the calls that cannot go to those before it.
func siblings(c *failover.Config) {
	for i := range c.Endpoints {
		c.Endpoints[i].Priority, c.Endpoints[i].Weight = 0, math.Pow(1e-30, float64(i))
	}
}

// quick returns a configuration with three attempts, no waits and a large budget, so that a test
// sees only the choice of endpoints. The first endpoint is the nearest.
func quick(names ...string) failover.Config {
	c := failover.Config{Endpoints: named(names...), DrainOver: -1}
	for i := range c.Endpoints {
		c.Endpoints[i].Priority = i
	}
	c.Retry = retry.Policy{MaxAttempts: 3, BaseDelay: -1}
	c.Budget = retry.BudgetConfig{Ratio: 10, Burst: 1e6}
	return c
}

// call makes one call that fails at the endpoints in down, and returns the endpoints that it went
// to.
func call(t *testing.T, g *failover.Group, down ...string) (went []string, err error) {
	t.Helper()
	err = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
		went = append(went, e.Name)
		if slices.Contains(down, e.Name) {
			return errDown
		}
		return nil
	})
	var e *retry.Error
	if errors.As(err, &e) && e.Endpoint != went[len(went)-1] {
		t.Errorf("the call went to %q, and its error says %s: %v", went, e.Endpoint, err)
	}
	return went, err
}

// wants makes one call, and checks which endpoints it went to and whether it succeeded.
func wants(t *testing.T, g *failover.Group, ok bool, went []string, down ...string) {
	t.Helper()
	got, err := call(t, g, down...)
	if !slices.Equal(got, went) || (err == nil) != ok {
		t.Errorf("went to %q: %v; want %q, well %v", got, err, went, ok)
	}
}

// trip opens an endpoint's local breaker.
func trip(g *failover.Group, endpoint string) {
	for range model.DefaultConsecutiveFailures {
		g.Report(endpoint, errDown)
	}
}

// advise publishes advice on an endpoint, as the cluster would.
func advise(s *upstream.Service, endpoint string, a model.Advice) {
	e := s.Endpoint(endpoint)
	e.Publish(a)
}

var (
	dimmedOut  = model.Advice{Mode: coord.RetryNone, Source: model.SourceCluster, Evidence: model.Evidence{Outcomes: 9, Failures: 9}}
	retriesOff = model.Advice{AdmitRatio: model.AdmitAll, Mode: coord.RetryNone, Source: model.SourceCluster}
	allWell    = model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, RecentlyCoordinated: true}
)

// state returns what Explain says about an endpoint.
func state(t *testing.T, g *failover.Group, endpoint string) failover.EndpointState {
	t.Helper()
	for _, e := range g.Explain().Endpoints {
		if e.Name == endpoint {
			return e
		}
	}
	t.Fatalf("no endpoint %q", endpoint)
	return failover.EndpointState{}
}

func opened(t *testing.T, g *failover.Group, endpoint string) bool {
	t.Helper()
	return state(t, g, endpoint).State == breaker.Open
}

func group(tb testing.TB, c failover.Config) *failover.Group {
	tb.Helper()
	if len(c.Endpoints) == 0 {
		c.Endpoints = named("a")
	}
	g, err := failover.New("svc", c)
	if err != nil {
		tb.Fatal(err)
	}
	return g
}
