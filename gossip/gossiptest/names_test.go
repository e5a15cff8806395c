package gossiptest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
)

// user is a user's test, whose cleanup runs when this test wants it to.
type user struct {
	testing.TB
	cleanup func()
	failed  []string
}

func (u *user) Helper()           {}
func (u *user) Cleanup(f func())  { u.cleanup = f }
func (u *user) Error(args ...any) { u.failed = append(u.failed, fmt.Sprint(args...)) }

// TestNames runs users' tests that refer to unused names, and to names that are used only later.
func TestNames(t *testing.T) {
	for name, tt := range map[string]struct {
		before, after func(*gossiptest.Cluster)
		route         string // that the calls take
		says          string // "": the test passes
	}{
		"right":            {after: func(c *gossiptest.Cluster) { c.Dim("payments", "eu", .5); c.Avoid("payments", "us", 1) }},
		"before its group": {before: func(c *gossiptest.Cluster) { c.RetriesOff("payments", "eu") }},
		"all endpoints":    {before: func(c *gossiptest.Cluster) { c.Dim("payments", "", .5) }},
		"a service":        {after: func(c *gossiptest.Cluster) { c.Dim("payment", "", 0) }, says: `the service "payment", which nothing uses; in use: "payments"`},
		"an endpoint":      {before: func(c *gossiptest.Cluster) { c.Dim("payments", "EU", 0) }, says: `the endpoint "EU" of payments, which nothing uses; in use: "eu", "us"`},
		"a route":          {after: func(c *gossiptest.Cluster) { c.Dim("payments/reports", "eu", .5) }, route: "reports"},
		"not its route":    {after: func(c *gossiptest.Cluster) { c.Dim("payments", "eu", 0) }, route: "reports", says: `a service of its own: "payments/reports"`},
	} {
		t.Run(name, func(t *testing.T) {
			u := &user{TB: t}
			c := gossiptest.For(u)
			if tt.before != nil {
				tt.before(c)
			}
			g, err := failover.New("payments", failover.Config{Cluster: c, Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us"}}})
			if err != nil {
				t.Fatal(err)
			}
			if tt.after != nil {
				tt.after(c)
			}
			_ = g.Route(tt.route).Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil })
			_ = g.Close()
			u.cleanup()
			if says := strings.Join(u.failed, "\n"); len(u.failed) > 1 || (says == "") != (tt.says == "") || !strings.Contains(says, tt.says) {
				t.Errorf("it says %q, want %q", says, tt.says)
			}
		})
	}
}
