package quotasim_test

import (
	"fmt"
	"testing"

	"github.com/murmuration-go/murmuration/internal/sim/quotasim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func provider(t *testing.T, name string) *quotasim.Provider {
	t.Helper()
	for _, v := range quotasim.Providers(1) {
		if v.Name == name {
			return v
		}
	}
	t.Fatalf("there is no provider %q", name)
	return nil
}

// TestProviders checks some cells of the tables that benchmarks/quota/tables prints. Time is
// virtual, so only a change of the code can change the results.
func TestProviders(t *testing.T) {
	for i, tc := range []struct {
		vendor, load string
		members      int
		good         float64 // minimum, as a share of what is possible
		refused      float64 // at most
	}{
		{"bucket 100/s", "over", 1, .98, .01},
		{"bucket 100/s", "over", 20, .98, .01},
		{"bucket 100/s", "under", 20, .98, .005},
		{"bucket 100/s", "waves", 20, .9, .02},
		{"each minute 3000", "over", 20, .85, .01},
		{"each minute 3000, unknown", "over", 1, .95, .02},
		{"each minute 3000, unknown", "over", 20, .92, .03},
		{"minute's 1200 held by the second, stated and told", "over", 3, .95, .06},
		{"lower than stated: 60 of 100", "over", 20, .93, .03},
		{"lower than stated: 60 of 100", "over", 1, .97, .12},
		{"1 % refused for other reasons", "over", 20, .97, .015},
		{"20 % refused for other reasons", "over", 1, .93, .22},
		{"20 % refused for other reasons", "over", 3, .93, .25},
		{"no credit for 3 minutes", "over", 20, .85, .03},
		{"stale headers", "over", 20, .93, .03},
		{"headers of another resource, told only", "over", 20, .95, .02},
		{"million tokens a minute, told only", "over", 20, .92, .03},
		{"tokens, 4 of 5 from the cache, told", "over", 20, .9, .01},
		{"each minute 3000", "waves", 20, .93, .01},
		{"each minute 3000, unknown", "waves", 20, .93, .03},
		{"1 % refused for other reasons, Retry-After 30", "waves", 1, .9, .03},
		{"sliding minute 3000", "waves", 3, .97, .01},
		{"each second 100", "waves", 1, .97, .01},
		{"lower than stated: 60 of 100", "waves", 3, .97, .12},
		{"tokens, 4 of 5 from the cache, told", "waves", 20, .7, .01},
		{"blocks for a minute who goes on", "over", 20, .68, .005},
		{"5 at the same time", "over", 20, .93, .015},
		{"20 at the same time", "over", 20, .95, .015},
	} {
		t.Run(tc.vendor+", "+tc.load, func(t *testing.T) {
			testenv.Sample(t, tc.members < 20 || i%4 == 1)
			t.Parallel()
			c := quotasim.Config{Provider: provider(t, tc.vendor), Load: tc.load, Members: tc.members, Limiter: "ours", Seed: 1}
			r := quotasim.Run(c)
			if good := r.Good / quotasim.Possible(c); good < tc.good || r.Refused > tc.refused {
				t.Errorf("%d members: %.3f of what is possible, and %.1f %% refused; want %v and %.1f %%", tc.members, good, 100*r.Refused, tc.good, 100*tc.refused)
			}
		})
	}
}

// TestPartition checks a fleet of which a part is cut off from the others for a minute.
func TestPartition(t *testing.T) {
	for _, tc := range []struct{ members, off int }{{20, 10}, {20, 1}, {3, 1}} {
		t.Run(fmt.Sprintf("%d of %d", tc.off, tc.members), func(t *testing.T) {
			testenv.Sample(t, tc.members == 3)
			t.Parallel()
			good, refused := 0., 0.
			for seed := range uint64(3) {
				c := quotasim.Config{Provider: provider(t, "bucket 100/s"), Load: "over", Members: tc.members, Cut: tc.off, Limiter: "ours", Seed: seed + 1}
				r := quotasim.Run(c)
				good, refused = good+r.Good/quotasim.Possible(c)/3, refused+r.Refused/3
			}
			if good < .93 || refused > .018 {
				t.Errorf("%d of %d are cut off: %.3f of what is possible, and %.1f %% refused", tc.off, tc.members, good, 100*refused)
			}
		})
	}
}

// TestSameSeed checks that a simulation depends on its seed only.
func TestSameSeed(t *testing.T) {
	c := quotasim.Config{Provider: provider(t, "strangers take half"), Load: "waves", Members: 5, Limiter: "ours", Seed: 7}
	if a, b := quotasim.Run(c), quotasim.Run(c); a != b {
		t.Errorf("%+v\n%+v", a, b)
	}
}
