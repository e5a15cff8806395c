package gossip

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
)

// TestPolicyDrift gives one of four members another policy. That member learns that it differs, and
// the aggregators name it. When it has the same policy as the others, the drift ends.
func TestPolicyDrift(t *testing.T) {
	t.Parallel()
	nettest.InBubble(t, policyDrift)
}

func policyDrift(t testing.TB) {
	a := join(t, Config{})
	all := []*hooked{a}
	for range 3 {
		all = append(all, join(t, Config{Seeds: []string{a.Addr()}, RequireSeeds: true}))
	}
	odd := all[3]
	groups := map[*hooked]*failover.Group{}
	use := func(m *hooked, attempts int) {
		t.Helper()
		g, err := failover.New("payments", failover.Config{
			Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}}, Cluster: m.Cluster,
			Retry: retry.Policy{MaxAttempts: attempts},
		})
		if err != nil {
			t.Fatal(err)
		}
		groups[m] = g
	}
	for _, m := range all {
		m.waitMembers(t, len(all))
		use(m, 2)
	}
	use(odd, 5)
	call := func() {
		for _, g := range groups {
			if err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
	}
	name := odd.Health().Name
	clustertest.Poll(t, "all to know of the odd one", func() bool {
		call()
		named := 0
		for _, m := range all {
			d := diagnostics.Of(m).Health().PolicyDrift
			if len(d) != 1 || d[0].Service != "payments" || d[0].Program != "gossip.test" || d[0].Members != 1 || d[0].Own != (m == odd) || (d[0].OwnPolicy != d[0].Policy) != d[0].Own {
				return false
			}
			if slices.Equal(d[0].Odd, []string{name}) {
				named++
			}
		}
		return named == aggregatorCount(len(all))
	})
	const line = "this member's endpoints or settings for a service differ"
	if n := odd.log.count(line); n != 1 {
		t.Errorf("%d lines:\n%s", n, odd.log)
	}
	use(odd, 2)
	clustertest.Poll(t, "the end of the drift", func() bool {
		call()
		return !slices.ContainsFunc(all, func(m *hooked) bool { return diagnostics.Of(m).Health().Drifting > 0 })
	})
	if n := odd.log.count(line); n != 1 {
		t.Errorf("%d lines:\n%s", n, odd.log)
	}
}

// TestProgramsHaveTheirOwnSettings has two programs wait for the same service for different times, which
// is no drift. The replicas of one program also call another service, for which they do differ.
func TestProgramsHaveTheirOwnSettings(t *testing.T) {
	t.Parallel()
	nettest.InBubble(t, programsHaveTheirOwnSettings)
}

func programsHaveTheirOwnSettings(t testing.TB) {
	var all []*hooked
	var groups []*failover.Group
	use := func(m *hooked, service string, p retry.Policy) {
		t.Helper()
		g, err := failover.New(service, failover.Config{Endpoints: []failover.Endpoint{{Name: "eu"}}, Cluster: m.Cluster, Retry: p})
		if err != nil {
			t.Fatal(err)
		}
		groups = append(groups, g)
	}
	for i, program := range []string{"checkout", "checkout", "nightly", "nightly"} {
		c := Config{Program: program}
		if i > 0 {
			c.Seeds, c.RequireSeeds = []string{all[0].Addr()}, true
		}
		all = append(all, join(t, c))
	}
	checkout, nightly := all[:2], all[2:]
	for i := range 2 {
		use(checkout[i], "payments", retry.Policy{AttemptTimeout: 300 * time.Millisecond})
		use(nightly[i], "payments", retry.Policy{AttemptTimeout: 5 * time.Second})
		use(checkout[i], "mail", retry.Policy{MaxAttempts: 2 + i})
	}
	for _, m := range all {
		m.waitMembers(t, len(all))
	}
	clustertest.Poll(t, "the replicas of checkout to know that they differ", func() bool {
		for _, g := range groups {
			if err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
		own, know := 0, 0
		for _, m := range all {
			for _, d := range diagnostics.Of(m).Health().PolicyDrift {
				if d.Service != "mail" || d.Program != "checkout" || d.Members != 1 || d.Own && slices.Contains(nightly, m) {
					t.Fatalf("a member of %s knows of %+v", m.cfg.Program, d)
				}
				if d.Own {
					own++
				}
				if slices.Contains(checkout, m) {
					know++
				}
			}
		}
		return own == 1 && know == len(checkout)
	})
	const line = "service=mail program=checkout"
	if n := checkout[0].log.count(line) + checkout[1].log.count(line); n != 1 {
		t.Errorf("%d lines:\n%s\n%s", n, checkout[0].log, checkout[1].log)
	}
	for _, m := range nightly {
		// Probe uses UDP and waits only briefly, so a member on a busy machine may respond too
		// late.
		var p diagnostics.Probed
		clustertest.Poll(t, "a probe that all other members answer", func() bool {
			if p = diagnostics.Of(m).Probe(t.Context()); len(p.Ahead) != len(all)-1 {
				t.Logf("an incomplete probe found %+v", p)
				return false
			}
			return true
		})
		if len(p.PolicyDrift) != 1 {
			t.Fatalf("found %+v", p)
		}
		d := p.PolicyDrift[0]
		if d.Service != "mail" || d.Program != "checkout" || d.Members != 1 || !reflect.DeepEqual(d.Settings, []string{"Endpoints", "Retry", "DrainOver"}) {
			t.Errorf("found %+v", d)
		}
	}
}
