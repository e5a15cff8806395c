package failover_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/retry"
)

// siblings makes all endpoints preferred. Their weights differ so much that the first endpoint gets
// all first attempts, and each further one gets the calls that cannot go to those before it.
func siblings(c *failover.Config) {
	for i := range c.Endpoints {
		c.Endpoints[i].Priority, c.Endpoints[i].Weight = 0, math.Pow(1e-30, float64(i))
	}
}

// call makes one call that fails at the endpoints in down, and returns the endpoints that it went
// to.
func call(t *testing.T, g *failover.Group, down ...string) (went []string, err error) {
	t.Helper()
	err = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
		went = append(went, e.Name)
		if slices.Contains(down, e.Name) {
			return grouptest.ErrDown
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

func opened(t *testing.T, g *failover.Group, endpoint string) bool {
	t.Helper()
	return grouptest.State(t, g, endpoint).State == breaker.Open
}
