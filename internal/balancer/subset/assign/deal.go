// Package assign shares out the pods of a service among the members of a cluster. It is pure: the names of
// all members and of all pods go in, and the pods of one member come out.
//
// The members know each other, so each of them works out what all of them choose, and takes its own
// part. Nobody has to be asked.
//
// # Rules
//
//  1. A member talks to as many pods as it is told, and to more while the members are few: as many
//     as it takes to give each pod Watchers members, up to a limit.
//  2. Most of them are the nearest pods; see subset.Parts.
//  3. The members to which the same pods are near share them out evenly: the number of members of a
//     pod is less than two from the mean, and not 0 if the members' parts suffice for that.
//  4. One member or pod more or less changes few of the choices.
//  5. Members that know slightly different members or pods make slightly different choices.
//
// # How
//
// Each pair of a member and a pod has a score, a hash of their names. The pairs are taken in the
// order of their scores, except those whose member has enough pods or whose pod has enough members.
// So whoever comes or goes displaces some pairs with lower scores, these displace a few others, and
// all the rest stays. This is done twice: until each pod has nearly its part, and then with a little
// more room. With a single limit some pods would be left with too few, or some members.
//
// What was tried with 1,000 members, 24 pods for each of them and 400 pods, where the mean is 60
// members a pod:
//
//   - The highest scores of each member alone, as in rendezvous hashing, give pods 35 to 90 members.
//   - A limit for each pod, as in consistent hashing with bounded loads, leaves some pods with 40 if
//     it has any room to spare.
//   - To deal out the pods in turns, or from a low-discrepancy sequence (Ward, Wankadia and Guliani,
//     Reinventing Backend Subsetting at Google, 2022), needs members or pods with numbers. Names have
//     none that stay the same while others come and go.
package assign

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"github.com/murmuration-go/murmuration/internal/balancer/subset"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Watchers is how many members each pod should have at least. Two must say that a pod is in trouble
// before the cluster believes it, and a third may have no calls just then.
const Watchers = 3

// Rule returns the subset.Rule of a member, to which fleet tells its name and all live members. Once it has left the cluster there are
// none. Those before then stay, since other pods would not be worth new connections. The Rule deals anew only if something has changed.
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
		if size != hadSize || most != hadMost || !slices.Equal(pods, hadPods) || !slices.Equal(members, hadMembers) {
			chosen = Choose(subset.Member{Name: self, Zone: zone}, members, pods, size, most)
			hadMembers, hadPods, hadSize, hadMost = members, pods, size, most
		}
		return chosen
	}
}

// Choose returns the pods of one member, as a subset.Rule does. Neither the order of members nor that of pods matters, and it
// does not matter whether self is among the members.
func Choose(self subset.Member, members []subset.Member, pods []subset.Pod, size, most int) []int {
	if len(pods) == 0 {
		return nil
	}
	own := key(self.Name)
	mates := alike(self, members, pods)
	chosen := share(self.Zone, mates, pods, size, most)[slices.Index(mates, own)]
	scores := make([]uint64, len(pods))
	for _, i := range chosen {
		scores[i] = score(own, quorum.Hash(pods[i].Name))
	}
	slices.SortFunc(chosen, func(a, b int) int {
		return cmp.Or(cmp.Compare(scores[b], scores[a]), cmp.Compare(pods[a].Name, pods[b].Name))
	})
	return chosen
}

// share returns the indices of the pods of each of the members with the given keys, to which the
// same pods are near as to the zone.
func share(zone string, members []uint64, pods []subset.Pod, size, most int) [][]int {
	each := max(float64(size), Watchers*float64(len(pods))/float64(len(members)))
	each = min(each, float64(most), float64(len(pods)))
	near := subset.Tiers(zone, pods)
	fewer, more := subset.Parts(int(each), near), subset.Parts(min(int(each)+1, len(pods)), near)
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
		for i, dealt := range deal(members, hashes, quota) {
			chosen[i] = slices.Grow(chosen[i], len(dealt))
			for _, p := range dealt {
				chosen[i] = append(chosen[i], tier[p])
			}
		}
	}
	return chosen
}

// key returns the number that stands for a member. It is mixed because scores depend on its
// exclusive or with the hash of a pod, and the hashes of similar names differ in similar ways.
func key(member string) uint64 { return quorum.Mix(quorum.Hash(member)) }

func score(member, pod uint64) uint64 { return quorum.Mix(member ^ pod) }

// fraction returns a number in [0, 1) that depends on h only. Added before rounding down, it makes
// the sum of many rounded numbers right, and has few of them change at the same time.
func fraction(h uint64) float64 { return float64(quorum.Mix(^h)>>11) / (1 << 53) }

// alike returns the keys of the members to which the same pods are near as to self, in ascending
// order: those in its zone, or all whose zones have no pods if its own has none. The zone that
// counts is the one that self has among the members, since the others know that one.
func alike(self subset.Member, members []subset.Member, pods []subset.Pod) []uint64 {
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
		if m.Name != self.Name && (m.Zone == zone || !zones[zone] && !zones[m.Zone]) {
			keys = append(keys, key(m.Name))
		}
	}
	slices.Sort(keys)
	return keys
}

// deal returns the indices of each member's pods. quota is how many each member gets, which is at
// most the number of pods.
func deal(members, pods []uint64, quota []int) [][]int {
	d := dealer{members: members, pods: pods, quota: quota, dealt: make([][]int, len(members)), load: make([]int, len(pods)), room: make([]int, len(pods))}
	sum := 0
	for _, q := range quota {
		sum += q
	}
	for i, all := 0, make([]int, sum); i < len(quota); i++ {
		d.dealt[i], all = all[:0:quota[i]], all[quota[i]:]
	}
	mean := float64(sum) / float64(len(pods))
	d.allow(1)
	best := d.pairs(1 - 1.5*mean/float64(len(members))) // half as many again as needed, since some will not do
	for _, most := range []float64{mean - 1, mean + 1} {
		d.allow(most)
		d.take(best)
		d.take(d.pairs(0))
		d.swap()
	}
	return d.dealt
}

type dealer struct {
	members, pods []uint64
	quota         []int   // of each member
	dealt         [][]int // pods of each member
	load          []int   // members of each pod
	room          []int   // the most that each pod may have now
}

// allow sets how many members each pod may have: one of the whole numbers next to most, so that the
// mean is about most, and at least 1.
func (d *dealer) allow(most float64) {
	for i, p := range d.pods {
		d.room[i] = max(int(most+fraction(p)), 1)
	}
}

func (d *dealer) wants(member int) bool { return len(d.dealt[member]) < d.quota[member] }

func (d *dealer) free(pod int) bool { return d.load[pod] < d.room[pod] }

// pairs returns the pairs of members and pods that may still be taken and have at least the given
// score, as a fraction of the highest. They are in the order of their scores. The lowest bits of
// each number are the index of the pair, since numbers are sorted several times as fast as structs.
func (d *dealer) pairs(least float64) (list []uint64) {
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

func (d *dealer) indexBits() int { return bits.Len(uint(len(d.members) * len(d.pods))) }

// take takes those of the pairs whose member wants more pods and whose pod has room for it.
func (d *dealer) take(pairs []uint64) {
	index := uint64(1)<<d.indexBits() - 1
	for _, p := range pairs {
		i, j := int(p&index)/len(d.pods), int(p&index)%len(d.pods)
		if d.wants(i) && d.free(j) && !slices.Contains(d.dealt[i], j) {
			d.dealt[i] = append(d.dealt[i], j)
			d.load[j]++
		}
	}
}

// swap serves the members that want more pods and already have all that are free. Such a member gets
// a pod of another one, which gets a free one instead. There always is one to swap with: of the pods
// that the member lacks, none is free, so each has at least as many members as the free one, and one
// of these does not have the free one.
func (d *dealer) swap() {
	for j := range d.pods {
		for i := range d.members {
			for d.free(j) && d.wants(i) && d.swapFor(i, j) {
			}
		}
	}
}

// swapFor has the free pod j go to a member that gives one of its own to the member i.
func (d *dealer) swapFor(i, j int) bool {
	for _, has := range d.dealt {
		if slices.Contains(has, j) {
			continue
		}
		for k, p := range has {
			if !slices.Contains(d.dealt[i], p) {
				d.dealt[i] = append(d.dealt[i], p)
				has[k] = j
				d.load[j]++
				return true
			}
		}
	}
	return false
}
