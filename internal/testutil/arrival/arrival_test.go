package arrival

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

const ms = time.Millisecond

func TestPoissonEnds(t *testing.T) {
	for name, tc := range map[string]struct{ length, timeout time.Duration }{
		"after its length": {250 * ms, time.Hour},
		"with its context": {Forever, 250 * ms},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), tc.timeout)
			defer cancel()
			start := time.Now()
			got := slices.Collect(Poisson(ctx, func() float64 { return 1 }, 10, tc.length))
			if !slices.Equal(got, []time.Duration{100 * ms, 200 * ms}) || time.Since(start) != 250*ms {
				t.Errorf("%s: calls at %v, and the end at %v", name, got, time.Since(start))
			}
		})
	}
}

func TestEveryIncludesTheTimeOfTheCall(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		start := time.Now()
		var got []time.Duration
		for range Every(20*ms, 60*ms) {
			got = append(got, time.Since(start))
			time.Sleep(5 * ms)
		}
		if !slices.Equal(got, []time.Duration{0, 20 * ms, 40 * ms}) || time.Since(start) != 60*ms {
			t.Errorf("calls at %v, and the end at %v", got, time.Since(start))
		}
	})
}
