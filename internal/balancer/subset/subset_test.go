package subset

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// TestTiersMatchTheBalancer checks that this package and the balancer agree on how near pods are.
func TestTiersMatchTheBalancer(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		zone := rapid.SampledFrom([]string{"", "a", "b"})
		pods := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Pod {
			return Pod{Zone: zone.Draw(t, "zone"), Priority: rapid.IntRange(-1, 2).Draw(t, "priority")}
		}), 1, 20).Draw(t, "pods")
		own, tierOf := zone.Draw(t, "own"), map[int]int{}
		for n, tier := range Tiers(own, pods) {
			for _, i := range tier {
				tierOf[i] = n
			}
		}
		for i, p := range pods {
			for j, q := range pods {
				want := balancer.Compare(own, &balancer.Place{Zone: p.Zone, Priority: p.Priority}, &balancer.Place{Zone: q.Zone, Priority: q.Priority})
				if cmp.Compare(tierOf[i], tierOf[j]) != cmp.Compare(want, 0) {
					t.Fatalf("%+v is in tier %d, and %+v in tier %d", p, tierOf[i], q, tierOf[j])
				}
			}
		}
	})
}

// TestStandaloneSpreadsAndStays checks that standalone processes together use all pods, and that
// each replaces only a pod that has gone.
func TestStandaloneSpreadsAndStays(t *testing.T) {
	var pods []Pod
	for i := range 100 {
		pods = append(pods, Pod{Name: fmt.Sprintf("10.4.0.%d:8080", i)})
	}
	callers := make([]int, len(pods))
	for i := range 200 {
		self := Member{Name: fmt.Sprint("process-", i)}
		before, after := Standalone(self.Name)("", pods, 25, 25), Standalone(self.Name)("", pods[:99], 25, 25)
		for _, p := range before {
			if callers[p]++; p != 99 && !slices.Contains(after, p) {
				t.Errorf("%s leaves pod %d because another one has gone", self.Name, p)
			}
		}
	}
	if least, most := slices.Min(callers), slices.Max(callers); least < 25 || most > 75 {
		t.Errorf("a pod has %d to %d callers, want about 50", least, most)
	}
}
