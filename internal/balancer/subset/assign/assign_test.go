package assign

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/balancer/subset"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

type (
	Member = subset.Member
	Pod    = subset.Pod
)

func place(p Pod) *balancer.Place { return &balancer.Place{Zone: p.Zone, Priority: p.Priority} }

// fleet returns members and pods with Kubernetes-style names, assigned to the zones round robin.
func fleet(members, pods int, zones ...string) (m []Member, p []Pod) {
	zone := func(i int) string {
		if len(zones) == 0 {
			return ""
		}
		return zones[i%len(zones)]
	}
	for i := range members {
		m = append(m, Member{Name: fmt.Sprintf("shop-%010x-%016x", i/40*7919, (i+1)*0x1d872b41), Zone: zone(i)})
	}
	for i := range pods {
		p = append(p, Pod{Name: fmt.Sprintf("10.4.%d.%d:8080", i/250, i%250), Zone: zone(i)})
	}
	return m, p
}

// link is a connection of a member to a pod.
type link struct{ member, pod string }

// links returns the connections of all members, which have the same view of members and pods.
func links(members []Member, pods []Pod, size, most int) map[link]bool {
	all := map[link]bool{}
	names := map[uint64]Member{}
	for _, m := range members {
		names[key(m.Name)] = m
	}
	done := map[string]bool{}
	for _, m := range members {
		if done[m.Zone] {
			continue
		}
		done[m.Zone] = true
		mates := peersInZone(m, members, pods)
		for i, chosen := range assignTiers(m.Zone, mates, pods, size, most) {
			if mate := names[mates[i]]; mate.Zone == m.Zone {
				for _, p := range chosen {
					all[link{mate.Name, pods[p].Name}] = true
				}
			}
		}
	}
	return all
}

// loads returns the minimum, maximum and mean number of same-zone members per pod.
func loads(links map[link]bool, members []Member, pods []Pod) (least, most int, mean float64) {
	zone := map[string]string{}
	for _, m := range members {
		zone[m.Name] = m.Zone
	}
	n := make([]int, len(pods))
	for i, p := range pods {
		for _, m := range members {
			if (m.Zone == p.Zone || p.Zone == "") && links[link{m.Name, p.Name}] {
				n[i]++
			}
		}
		mean += float64(n[i]) / float64(len(pods))
	}
	return slices.Min(n), slices.Max(n), mean
}

// moved returns which share of the connections is new.
func moved(before, after map[link]bool) float64 {
	n := 0
	for l := range after {
		if !before[l] {
			n++
		}
	}
	return float64(n) / float64(len(after))
}

// TestBalanceAndMovement prints, with -v, how evenly pods are loaded and how many connections are
// new when a member or a pod comes or goes.
func TestBalanceAndMovement(t *testing.T) {
	t.Log("members  pods  zones  members a pod (home)       new connections, at most, after one")
	t.Log("                      fewest  mean  most   member came   member went   pod came   pod went")
	for _, tt := range []struct {
		members, pods int
		zones         []string
		apart         float64 // maximum spread of the members per pod, as a share of the mean
		moves         float64
	}{
		{1000, 400, nil, .1, .02},
		{1000, 400, []string{"a", "b", "c"}, .1, .02},
		{1000, 100, nil, .1, .02},
		{300, 400, nil, .2, .02},
		{100, 100, nil, .1, .04},
		{50, 400, nil, 1, .06},
		{10, 400, nil, 2, .25},
		{3, 400, nil, 3, .5},
	} {
		members, pods := fleet(tt.members, tt.pods, tt.zones...)
		all := links(members, pods, 24, 64)
		least, most, mean := loads(all, members, pods)
		var worst [4]float64
		for i := range 2 { // Remove the first, and then one in the middle.
			m := slices.Delete(slices.Clone(members), i*tt.members/2, i*tt.members/2+1)
			p := slices.Delete(slices.Clone(pods), i*tt.pods/2, i*tt.pods/2+1)
			without, missing := links(m, pods, 24, 64), links(members, p, 24, 64)
			for i, share := range []float64{moved(without, all), moved(all, without), moved(missing, all), moved(all, missing)} {
				worst[i] = max(worst[i], share)
			}
		}
		t.Logf("%7d %5d %6d %7d %5.1f %5d %12.2f%% %12.2f%% %9.2f%% %9.2f%%", tt.members, tt.pods, max(len(tt.zones), 1),
			least, mean, most, 100*worst[0], 100*worst[1], 100*worst[2], 100*worst[3])
		if float64(most-least) > tt.apart*mean {
			t.Errorf("of %d members and %d pods: a pod has %d to %d members", tt.members, tt.pods, least, most)
		}
		if w := slices.Max(worst[:]); w > tt.moves {
			t.Errorf("of %d members and %d pods: a change moves %.3f of the connections", tt.members, tt.pods, w)
		}
	}
}

// drawFleet returns members and pods in up to three zones, and a size and a limit for Choose.
func drawFleet(t *rapid.T) (members []Member, pods []Pod, size, most int) {
	zone := rapid.SampledFrom([]string{"", "a", "b", "c"}[:rapid.IntRange(1, 4).Draw(t, "zones")])
	name := rapid.StringMatching(`[a-c]{1,4}`)
	members = rapid.SliceOfNDistinct(rapid.Custom(func(t *rapid.T) Member {
		return Member{Name: name.Draw(t, "member"), Zone: zone.Draw(t, "zone")}
	}), 1, 40, func(m Member) string { return m.Name }).Draw(t, "members")
	pods = rapid.SliceOfNDistinct(rapid.Custom(func(t *rapid.T) Pod {
		return Pod{Name: name.Draw(t, "pod"), Zone: zone.Draw(t, "zone"), Priority: rapid.IntRange(0, 1).Draw(t, "priority")}
	}), 0, 60, func(p Pod) string { return p.Name }).Draw(t, "pods")
	size = rapid.IntRange(0, 30).Draw(t, "size")
	return members, pods, size, rapid.IntRange(size, 64).Draw(t, "most")
}

// TestChoose checks how many pods a member gets, that some are near and some far, and that only the
// sets of members and pods matter.
func TestChoose(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		members, pods, size, most := drawFleet(t)
		self := rapid.SampledFrom(members).Draw(t, "self")
		names := func(members []Member, pods []Pod) (list []string) {
			for _, i := range Choose(self, members, pods, size, most) {
				list = append(list, pods[i].Name)
			}
			return list
		}
		chosen := names(members, pods)
		if n := len(chosen); n < min(size, len(pods)) || n > min(most, len(pods)) {
			t.Fatalf("%d of %d pods, want %d to %d", n, len(pods), size, most)
		}
		if got := names(rapid.Permutation(members).Draw(t, "other members"), rapid.Permutation(pods).Draw(t, "other pods")); !slices.Equal(got, chosen) {
			t.Fatalf("%q, in another order %q", chosen, got)
		}
		slices.Sort(chosen)
		if len(slices.Compact(slices.Clone(chosen))) != len(chosen) {
			t.Fatalf("%q", chosen)
		}
		var total, used [2]int // pods in the nearest tier, and all others
		for _, p := range pods {
			far := 0
			if slices.ContainsFunc(pods, func(q Pod) bool { return balancer.Compare(self.Zone, place(q), place(p)) < 0 }) {
				far = 1
			}
			total[far]++
			if slices.Contains(chosen, p.Name) {
				used[far]++
			}
		}
		if n := len(chosen); used[0] < min(total[0], n*3/4) || n > 1 && used[1] < min(total[1], n/4) {
			t.Fatalf("%d of the nearest %d pods, and %d of the other %d", used[0], total[0], used[1], total[1])
		}
	})
}

// TestStandalone checks that a process without a cluster takes as many pods of each tier as the
// only member of a cluster does.
func TestStandalone(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		members, pods, size, most := drawFleet(t)
		self := members[0]
		counts := func(chosen []int) (n []int) {
			for _, tier := range subset.Tiers(self.Zone, pods) {
				n = append(n, len(slices.DeleteFunc(tier, func(i int) bool { return !slices.Contains(chosen, i) })))
			}
			return append(n, len(chosen))
		}
		if got, want := counts(subset.Standalone(self.Name)(self.Zone, pods, most, most)), counts(Choose(self, nil, pods, size, most)); !slices.Equal(got, want) {
			t.Fatalf("%d of each tier and in all, want %d", got, want)
		}
	})
}

// TestMatch checks that all members get their quotas, that each pod's number of members differs
// from the mean by less than two, and that no pod is left without members unnecessarily.
func TestMatch(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		number := func(label string, most int) []uint64 {
			return rapid.SliceOfNDistinct(rapid.Uint64(), 1, most, rapid.ID[uint64]).Draw(t, label)
		}
		members, pods := number("members", 60), number("pods", 60)
		each := rapid.IntRange(0, len(pods)).Draw(t, "each")
		quota, sum := make([]int, len(members)), 0
		for i := range quota {
			quota[i] = min(each+rapid.IntRange(0, 1).Draw(t, "more"), len(pods))
			sum += quota[i]
		}
		load := make([]int, len(pods))
		for i, dealt := range match(members, pods, quota) {
			slices.Sort(dealt)
			if len(dealt) != quota[i] || len(slices.Compact(slices.Clone(dealt))) != quota[i] {
				t.Fatalf("%d pods, want %d: %d", len(dealt), quota[i], dealt)
			}
			for _, p := range dealt {
				load[p]++
			}
		}
		mean := float64(sum) / float64(len(pods))
		for _, n := range load {
			if math.Abs(float64(n)-mean) >= 2 || n == 0 && mean >= 1 {
				t.Fatalf("a pod has %d members, the mean is %.1f", n, mean)
			}
		}
	})
}

// TestMatchesByScore compares match with a simple version that examines all pairs in the order of
// their scores.
func TestMatchesByScore(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		members := rapid.SliceOfNDistinct(rapid.Uint64(), 1, 60, rapid.ID[uint64]).Draw(t, "members")
		pods := rapid.SliceOfNDistinct(rapid.Uint64(), 1, 60, rapid.ID[uint64]).Draw(t, "pods")
		quota := slices.Repeat([]int{rapid.IntRange(0, len(pods)).Draw(t, "each")}, len(members))
		mean := float64(quota[0]*len(members)) / float64(len(pods))
		d := matcher{members: members, pods: pods, quota: quota, assigned: make([][]int, len(members)), load: make([]int, len(pods)), limit: make([]int, len(pods))}
		var pairs [][2]int
		for i := range members {
			for j := range pods {
				pairs = append(pairs, [2]int{i, j})
			}
		}
		slices.SortFunc(pairs, func(a, b [2]int) int {
			return cmp.Compare(score(members[b[0]], pods[b[1]]), score(members[a[0]], pods[a[1]]))
		})
		for _, most := range []float64{mean - 1, mean + 1} {
			d.setLimits(most)
			for _, p := range pairs {
				if i, j := p[0], p[1]; d.wants(i) && d.free(j) && !slices.Contains(d.assigned[i], j) {
					d.assigned[i] = append(d.assigned[i], j)
					d.load[j]++
				}
			}
			d.swap()
		}
		for i, dealt := range match(members, pods, quota) {
			if !slices.Equal(dealt, d.assigned[i]) {
				t.Fatalf("member %d has %d, want %d", i, dealt, d.assigned[i])
			}
		}
	})
}

// TestMembersThatKnowDifferentFleets checks that the pods are loaded almost as evenly while some
// members have not yet seen the latest changes.
func TestMembersThatKnowDifferentFleets(t *testing.T) {
	members, pods := fleet(1000, 400)
	before, after := links(members[10:], pods[:395], 24, 64), links(members, pods, 24, 64)
	load := map[string]int{}
	for i, m := range members {
		known := after
		if i >= 10 && i%2 == 0 {
			known = before
		}
		for _, p := range pods {
			if known[link{m.Name, p.Name}] {
				load[p.Name]++
			}
		}
	}
	for i, p := range pods {
		least, most := 50, 70
		if i >= 395 { // Only half of the members know this pod.
			least = 20
		}
		if n := load[p.Name]; n < least || n > most {
			t.Errorf("%s has %d members", p.Name, n)
		}
	}
}

// TestFewMembers checks that each pod has MinMembersPerPod members as soon as the limit allows, and
// that a member that knows no others uses as many pods as it may.
func TestFewMembers(t *testing.T) {
	for members, want := range map[int]int{1: 64, 3: 64, 7: 64, 20: 60, 40: 30, 50: 24, 1000: 24} {
		m, p := fleet(members, 400)
		all := links(m, p, 24, 64)
		if len(all) != members*want {
			t.Errorf("%d members have %d connections, want %d each", members, len(all), want)
		}
		if least, _, _ := loads(all, m, p); least == 0 && members*want >= len(p) {
			t.Errorf("%d members leave pods unused", members)
		}
	}
}

func BenchmarkChoose(b *testing.B) {
	for _, n := range []struct{ members, pods int }{{1000, 400}, {4096, 1000}} {
		b.Run(fmt.Sprintf("%dx%d", n.members, n.pods), func(b *testing.B) {
			members, pods := fleet(n.members, n.pods)
			b.ReportAllocs()
			for b.Loop() {
				Choose(members[7], members, pods, 24, 64)
			}
		})
	}
}
