package failover_test

import (
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// tells returns the policy that a group with the changed configuration reports to the cluster.
func tells(t *testing.T, change func(*failover.Config)) uint32 {
	t.Helper()
	s := upstream.NewService("svc")
	c := grouptest.Quick("a", "b", "c")
	c.Cluster = clustertest.Of(s)
	change(&c)
	grouptest.New(t, c)
	return s.Policy().Hash()
}

func TestGroupsReportTheirPolicy(t *testing.T) {
	plain := tells(t, func(*failover.Config) {})
	for name, change := range map[string]func(*failover.Config){
		"the order of endpoints": func(c *failover.Config) { slices.Reverse(c.Endpoints) },
		"a name by its URL":      func(c *failover.Config) { c.Endpoints[0] = failover.Endpoint{URL: "a"} },
		"a URL":                  func(c *failover.Config) { c.Endpoints[0].URL = "http://elsewhere" },
		"a default given": func(c *failover.Config) {
			c.Endpoints[1].Weight, c.Retry.MaxRetryAfter = failover.DefaultWeight, backoff.DefaultMaxRetryAfter
		},
		"the usual subset":   func(c *failover.Config) { c.Subset = 24 },
		"the process's zone": func(c *failover.Config) { c.Zone = "west" },
		"functions":          func(c *failover.Config) { c.Retry.Retryable = func(error) bool { return true } },
	} {
		if tells(t, change) != plain {
			t.Errorf("%s is no policy", name)
		}
	}
	for name, change := range map[string]func(*failover.Config){
		"zone":     func(c *failover.Config) { c.Endpoints[2].Zone = "west" },
		"priority": func(c *failover.Config) { c.Endpoints[2].Priority++ },
		"weight":   func(c *failover.Config) { c.Endpoints[2].Weight = 2 * failover.DefaultWeight },
		"capacity": func(c *failover.Config) { c.Endpoints[2].Capacity = 100 },
		"internal": func(c *failover.Config) { c.Endpoints[2].Internal = true },
		"one less": func(c *failover.Config) { c.Endpoints = c.Endpoints[:2] },
		"drain":    func(c *failover.Config) { c.DrainOver = time.Second },
		"retries":  func(c *failover.Config) { c.Retry.MaxAttempts = 4 },
		"hedges":   func(c *failover.Config) { c.Retry.Hedge = &retry.Hedge{} },
		"budget":   func(c *failover.Config) { c.Budget.Ratio = 1 },
		"subset":   func(c *failover.Config) { c.Subset = 10 },
		"breaker":  func(c *failover.Config) { c.Breaker = breaker.Config{MinRequests: 7} },
	} {
		if tells(t, change) == plain {
			t.Errorf("%s makes no difference", name)
		}
	}
}

// If this test fails, the policy hash has changed, and members of the last release and of this one
// will report that their policies differ.
func TestPolicyVector(t *testing.T) {
	got := tells(t, func(c *failover.Config) {
		*c = failover.Config{
			Cluster: c.Cluster, Endpoints: []failover.Endpoint{{Name: "eu", Zone: "eu", Weight: 1}, {Name: "us", Priority: 1, Weight: 1, Internal: true}},
			Retry:   retry.Policy{MaxAttempts: 3, BaseDelay: 10 * time.Millisecond, MaxDelay: 2 * time.Second},
			Budget:  retry.BudgetConfig{Ratio: .1, Stipend: 10},
			Breaker: breaker.Config{Window: 10 * time.Second, MinRequests: 20, FailureRatio: .8, ConsecutiveFailures: 10, OpenTimeout: 10 * time.Second},

			DrainOver: 10 * time.Second,
		}
	})
	if want := uint32(0xd77e9e0c); got != want {
		t.Errorf("the policy is %#x, want %#x", got, want)
	}
}

// After an Update, a group reports the same policy as one that was created with those endpoints.
func TestUpdateReportsThePolicy(t *testing.T) {
	s := upstream.NewService("svc")
	c := grouptest.Quick("a", "b", "c")
	c.Cluster = clustertest.Of(s)
	g := grouptest.New(t, c)
	was := s.Policy().Hash()
	for _, list := range [][]failover.Endpoint{grouptest.Named("d"), c.Endpoints[:2]} {
		if err := g.Update(list); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.Policy().Hash(); got == was || got != tells(t, func(c *failover.Config) { c.Endpoints = c.Endpoints[:2] }) {
		t.Errorf("%x; it was %x", got, was)
	}
}
