package balancer

import "math/bits"

// away returns the endpoints in use that are not preferred, nearest first.
func (t *Table) away() (all []int) {
	for _, tier := range t.tiers[1:] {
		for ; tier != 0; tier &= tier - 1 {
			all = append(all, bits.TrailingZeros64(tier))
		}
	}
	return all
}

// unused returns how many endpoints are out of use and not preferred.
func (t *Table) unused() int { return bits.OnesCount64(t.off &^ t.preferredSet) }
