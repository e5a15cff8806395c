package scenarios

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/retry"
)

func TestAPauseOutlastsAFailureElsewhere(t *testing.T) {
	for name, tc := range map[string]struct {
		maxRetryAfter time.Duration
		obeyed        bool
	}{
		"default":                  {obeyed: true},
		"a negative MaxRetryAfter": {maxRetryAfter: -1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				const pause = 5 * time.Second
				g := grouptest.New(t, failover.Config{
					Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b", Priority: 1}},
					Retry:     retry.Policy{MaxRetryAfter: tc.maxRetryAfter},
				})
				began := time.Now()
				asked := false
				err := doWithin(t.Context(), g, time.Minute, func(_ context.Context, e failover.Endpoint) error {
					if e.Name == "b" {
						return grouptest.ErrDown
					}
					if asked {
						return nil
					}
					asked = true
					return retry.After(grouptest.ErrDown, pause)
				})
				took := time.Since(began)
				if err != nil || (took >= pause) != tc.obeyed {
					t.Errorf("the call ended after %v with %v", took, err)
				}
			})
		})
	}
}
