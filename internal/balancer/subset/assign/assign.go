// Package assign implements subset assignment: it divides the pods of a service evenly among the
// members of a cluster, by rendezvous hashing with bounded loads. It is pure: the names of all
// members and all pods go in, and the pods of one member come out.
//
// The members know each other, so each computes the whole assignment and takes its own part,
// without any message.
//
// # Rules
//
//  1. A member connects to the configured number of pods. In a small cluster it connects to more,
//     up to a limit, so that each pod has MinMembersPerPod members.
//  2. Most of its pods are the nearest ones; see subset.TierSizes.
//  3. Members with the same nearest pods divide them evenly: each pod's number of members differs
//     from the mean by less than two, and is not 0 if the members' subsets are large enough.
//  4. Adding or removing one member or pod changes few assignments.
//  5. Members that know slightly different members or pods compute slightly different assignments.
//
// # Algorithm
//
// Each pair of a member and a pod has a score, which is a hash of their names. The pairs are taken
// in the order of their scores, skipping those whose member has enough pods or whose pod has enough
// members. A new member or pod therefore displaces some pairs with lower scores, these displace a
// few others, and the rest stay. There are two passes: one until each pod has nearly its share, and
// one with a slightly higher limit. A single limit would leave some pods or some members short.
//
// # Rejected alternatives
//
// These were tried with 1,000 members, 24 pods per member and 400 pods, for a mean of 60 members
// per pod:
//
//   - Plain rendezvous hashing, in which each member takes its highest scores, gives pods 35 to 90
//     members.
//   - One limit per pod, as in consistent hashing with bounded loads, leaves some pods with 40
//     members if the limit has any slack.
//   - Assigning pods in round-robin order, or from a low-discrepancy sequence (Ward, Wankadia and
//     Guliani, Reinventing Backend Subsetting at Google, 2022), needs numbered members or pods.
//     Names provide no numbers that stay stable while others come and go.
package assign

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"github.com/murmuration-go/murmuration/internal/balancer/subset"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// MinMembersPerPod is how many members each pod should have at least. Two must report a fault
// before the cluster acts on it, and a third may have no calls just then.
const MinMembersPerPod = 3

// Rule returns the subset.Rule of a member. fleet returns the member's name and all live members,
// or none once it has left the cluster. The Rule then keeps the last known members, because a new
// subset would not be worth the new connections. It recomputes the assignment only if an input has
// changed.
func Rule(fleet func() (self string, all []subset.Member)) subset.Rule {
	var known, hadMembers []subset.Member
	var hadPods []subset.Pod
	var hadSize, hadMost int
	var chosen []int
	self, _ := fleet()
	return func(zone string, pods []subset.Pod, size, most int) []int {
		var members []subset.Member
		if len(pods) > size {
			if _, all := fleet(); len(all) > 0 {
				known = all
			}
			members = known
		}
		resized := size != hadSize || most != hadMost
		if resized || !slices.Equal(pods, hadPods) || !slices.Equal(members, hadMembers) {
			chosen = Choose(subset.Member{Name: self, Zone: zone}, members, pods, size, most)
			hadMembers, hadPods = members, pods
			hadSize, hadMost = size, most
		}
		return chosen
	}
}

// Choose returns the pods of one member, as a subset.Rule does. The order of members and pods does
// not matter, nor does whether self is among the members.
func Choose(self subset.Member, members []subset.Member, pods []subset.Pod, size, most int) []int {
	if len(pods) == 0 {
		return nil
	}
	own := key(self.Name)
	peers := peersInZone(self, members, pods)
	chosen := assignTiers(self.Zone, peers, pods, size, most)[slices.Index(peers, own)]
	scores := make([]uint64, len(pods))
	for _, i := range chosen {
		scores[i] = score(own, quorum.Hash(pods[i].Name))
	}
	slices.SortFunc(chosen, func(a, b int) int {
		return cmp.Or(cmp.Compare(scores[b], scores[a]), cmp.Compare(pods[a].Name, pods[b].Name))
	})
	return chosen
}

// assignTiers returns the indices of the pods of each of the members with the given keys. These
// members have the same nearest pods as the given zone.
func assignTiers(zone string, members []uint64, pods []subset.Pod, size, most int) [][]int {
	each := max(float64(size), MinMembersPerPod*float64(len(pods))/float64(len(members)))
	each = min(each, float64(most), float64(len(pods)))
	near := subset.Tiers(zone, pods)
	fewer, more := subset.TierSizes(int(each), near), subset.TierSizes(min(int(each)+1, len(pods)), near)
	chosen := make([][]int, len(members))
	for t, tier := range near {
		quota := make([]int, len(members))
		for i, m := range members {
			quota[i] = fewer[t]
			if int(each+fraction(m)) > int(each) {
				quota[i] = more[t]
			}
		}
		hashes := make([]uint64, len(tier))
		for i, p := range tier {
			hashes[i] = quorum.Hash(pods[p].Name)
		}
		for i, assigned := range match(members, hashes, quota) {
			chosen[i] = slices.Grow(chosen[i], len(assigned))
			for _, p := range assigned {
				chosen[i] = append(chosen[i], tier[p])
			}
		}
	}
	return chosen
}

// key returns the hash that identifies a member. It is mixed again because scores depend on its XOR
// with the hash of a pod, and the hashes of similar names differ in similar ways.
func key(member string) uint64 { return quorum.Mix(quorum.Hash(member)) }

func score(member, pod uint64) uint64 { return quorum.Mix(member ^ pod) }

// fraction returns a number in [0, 1) that depends only on h. Adding it before rounding down keeps
// the sum of many rounded numbers right, and lets few of them change at the same time.
func fraction(h uint64) float64 { return float64(quorum.Mix(^h)>>11) / (1 << 53) }

// peersInZone returns the sorted keys of the members that have the same nearest pods as self: those
// in its zone or, if its zone has no pods, all whose zones have none. It uses the zone that self
// has in members, because that is the one that the others know.
func peersInZone(self subset.Member, members []subset.Member, pods []subset.Pod) []uint64 {
	zones := map[string]bool{}
	for _, p := range pods {
		zones[p.Zone] = p.Zone != ""
	}
	zone := self.Zone
	if i := slices.IndexFunc(members, func(m subset.Member) bool { return m.Name == self.Name }); i >= 0 {
		zone = members[i].Zone
	}
	keys := []uint64{key(self.Name)}
	for _, m := range members {
		samePods := m.Zone == zone || !zones[zone] && !zones[m.Zone]
		if samePods && m.Name != self.Name {
			keys = append(keys, key(m.Name))
		}
	}
	slices.Sort(keys)
	return keys
}

// match returns the indices of each member's pods. quota is how many each member gets, which is at
// most the number of pods.
func match(members, pods []uint64, quota []int) [][]int {
	d := matcher{members: members, pods: pods, quota: quota, assigned: make([][]int, len(members)), load: make([]int, len(pods)), limit: make([]int, len(pods))}
	sum := 0
	for _, q := range quota {
		sum += q
	}
	for i, all := 0, make([]int, sum); i < len(quota); i++ {
		d.assigned[i], all = all[:0:quota[i]], all[quota[i]:]
	}
	mean := float64(sum) / float64(len(pods))
	d.setLimits(1)
	best := d.pairs(1 - 1.5*mean/float64(len(members))) // 50 % more than needed, as some are skipped
	for _, most := range []float64{mean - 1, mean + 1} {
		d.setLimits(most)
		d.take(best)
		d.take(d.pairs(0))
		d.swap()
	}
	return d.assigned
}

// matcher holds the state of one assignment.
type matcher struct {
	members, pods []uint64
	quota         []int   // number of pods that each member gets
	assigned      [][]int // pods of each member
	load          []int   // number of members of each pod
	limit         []int   // current limit of that number
}

// setLimits sets how many members each pod may have: one of the whole numbers next to most, so that
// the mean is about most, and at least 1.
func (d *matcher) setLimits(most float64) {
	for i, p := range d.pods {
		d.limit[i] = max(int(most+fraction(p)), 1)
	}
}

func (d *matcher) wants(member int) bool { return len(d.assigned[member]) < d.quota[member] }

func (d *matcher) free(pod int) bool { return d.load[pod] < d.limit[pod] }

// pairs returns the pairs of members and pods that may still be taken and have at least the given
// score, as a fraction of the highest. They are in the order of their scores. The lowest bits of
// each number are the index of the pair, because numbers sort several times as fast as structs.
func (d *matcher) pairs(least float64) (list []uint64) {
	var free []int
	for j := range d.pods {
		if d.free(j) {
			free = append(free, j)
		}
	}
	from := uint64(max(least, 0) * math.MaxUint64)
	low := d.indexBits()
	for i, m := range d.members {
		if !d.wants(i) {
			continue
		}
		for _, j := range free {
			if s := score(m, d.pods[j]); s >= from {
				list = append(list, ^s>>low<<low|uint64(i*len(d.pods)+j))
			}
		}
	}
	slices.Sort(list)
	return list
}

func (d *matcher) indexBits() int { return bits.Len(uint(len(d.members) * len(d.pods))) }

// take assigns those pairs whose member needs more pods and whose pod is below its limit.
func (d *matcher) take(pairs []uint64) {
	index := uint64(1)<<d.indexBits() - 1
	for _, p := range pairs {
		i, j := int(p&index)/len(d.pods), int(p&index)%len(d.pods)
		if d.wants(i) && d.free(j) && !slices.Contains(d.assigned[i], j) {
			d.assigned[i] = append(d.assigned[i], j)
			d.load[j]++
		}
	}
}

// swap serves the members that need more pods but already have all the free ones. Such a member
// gets a pod from another member, which gets a free one instead. A partner always exists: none of
// the pods that the member lacks is free, so each has at least as many members as the free pod, and
// one of those members does not have the free pod.
func (d *matcher) swap() {
	for j := range d.pods {
		for i := range d.members {
			for d.free(j) && d.wants(i) {
				swapped := d.swapFor(i, j)
				if !swapped {
					break
				}
			}
		}
	}
}

// swapFor assigns the free pod j to a member that gives one of its own pods to member i.
func (d *matcher) swapFor(i, j int) bool {
	for _, has := range d.assigned {
		if slices.Contains(has, j) {
			continue
		}
		for k, p := range has {
			if !slices.Contains(d.assigned[i], p) {
				d.assigned[i] = append(d.assigned[i], p)
				has[k] = j
				d.load[j]++
				return true
			}
		}
	}
	return false
}
