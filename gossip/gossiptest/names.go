package gossiptest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// target is an endpoint whose state the test has set. An empty endpoint means all endpoints.
type target struct{ service, endpoint string }

// For returns a cluster in which all endpoints are healthy. During cleanup it fails the test if the
// test has set the state of a service or an endpoint that nothing used. Such a call has no effect:
// the name may be misspelled, or the calls may take a route.
func For(t testing.TB) *Cluster {
	c := New()
	t.Cleanup(func() {
		t.Helper()
		for _, problem := range c.unusedTargets() {
			t.Error("gossiptest: " + problem)
		}
	})
	return c
}

// unusedTargets describes each target whose state was set without any effect.
func (c *Cluster) unusedTargets() (problems []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, x := range c.targets {
		routes := c.routesOf(x.service)
		var endpoints []string
		for _, e := range c.services[x.service].Endpoints() {
			if e.Joined() {
				endpoints = append(endpoints, e.Name())
			}
		}
		switch {
		case !c.used[x.service]:
			problems = append(problems, fmt.Sprintf("the test refers to the service %q, which nothing uses; in use: %s", x.service, quoted(slices.Sorted(maps.Keys(c.used)))))
		case x.endpoint != "" && !slices.Contains(endpoints, publicname.Of(x.service, x.endpoint)):
			problems = append(problems, fmt.Sprintf("the test refers to the endpoint %q of %s, which nothing uses; in use: %s", x.endpoint, x.service, quoted(endpoints)))
		case len(routes) > 0 && !called(c.services[x.service]):
			problems = append(problems, fmt.Sprintf("the test refers to the service %q, but all calls took a route, which is a service of its own: %s", x.service, quoted(routes)))
		}
	}
	return problems
}

// routesOf returns the routes of a service that were called.
func (c *Cluster) routesOf(service string) (routes []string) {
	for _, name := range slices.Sorted(maps.Keys(c.used)) {
		if strings.HasPrefix(name, service+"/") && called(c.services[name]) {
			routes = append(routes, name)
		}
	}
	return routes
}

func called(s *upstream.Service) bool {
	return slices.ContainsFunc(s.Endpoints(), func(e *upstream.Endpoint) bool { return e.Peek(clock.Now()).Totals.Demand > 0 })
}

func quoted(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	all := make([]string, len(names))
	for i, name := range names {
		all[i] = fmt.Sprintf("%q", name)
	}
	return strings.Join(all, ", ")
}
