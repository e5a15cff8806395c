// Package subset implements subsetting: it decides which pods a process connects to if a service
// has too many for all. It is pure.
//
// A standalone process chooses by a hash. The members of a cluster divide the pods evenly; see
// package assign.
package subset

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Member is a process that calls the pods.
type Member struct{ Name, Zone string }

// Pod is a pod that a process may connect to. Its distance is defined as in balancer.Compare, which
// is not used here because a program with a cluster but no group does not link it.
type Pod struct {
	Name, Zone string
	Priority   int
}

// far returns 1 if the pod is known to be in another zone, and otherwise 0.
func (p *Pod) far(zone string) int {
	if zone != "" && p.Zone != "" && p.Zone != zone {
		return 1
	}
	return 0
}

// Rule returns the indices of the pods that a process in a zone connects to: size of them, or up to
// most in a small cluster. Their order differs between processes, so that not all use the same pod
// first. Adding or removing one pod changes few of the choices.
type Rule func(zone string, pods []Pod, size, most int) []int

// Cluster is a cluster whose members divide the pods among them.
type Cluster interface {
	coord.Member
	// CoordSubset returns a new Rule for one service of this member, or nil if there is no cluster.
	CoordSubset() Rule
}

// Standalone returns the Rule of a process without a cluster. In each tier it takes the pods with
// the lowest hash of the process's and the pod's name.
func Standalone(self string) Rule {
	return func(zone string, pods []Pod, size, _ int) (chosen []int) {
		if len(pods) == 0 {
			return nil
		}
		hashes := make([][sha256.Size]byte, len(pods))
		for i, p := range pods {
			hashes[i] = sha256.Sum256([]byte(self + " " + p.Name))
		}
		byHash := func(a, b int) int { return bytes.Compare(hashes[a][:], hashes[b][:]) }
		tiers := Tiers(zone, pods)
		for t, n := range TierSizes(min(size, len(pods)), tiers) {
			slices.SortFunc(tiers[t], byHash)
			chosen = append(chosen, tiers[t][:n]...)
		}
		slices.SortFunc(chosen, byHash)
		return chosen
	}
}

// Tiers returns the indices of the pods, grouped by their distance from a zone, nearest first.
// Within a tier they are sorted by name.
func Tiers(zone string, pods []Pod) [][]int {
	all := make([]int, len(pods))
	for i := range all {
		all[i] = i
	}
	distance := func(a, b int) int {
		return cmp.Or(pods[a].far(zone)-pods[b].far(zone), cmp.Compare(pods[a].Priority, pods[b].Priority))
	}
	slices.SortFunc(all, func(a, b int) int { return cmp.Or(distance(a, b), cmp.Compare(pods[a].Name, pods[b].Name)) })
	var list [][]int
	for from, i := 0, 1; i <= len(all); i++ {
		if i == len(all) || distance(all[from], all[i]) != 0 {
			list = append(list, all[from:i])
			from = i
		}
	}
	return list
}

// TierSizes returns how many of a process's n pods are in each tier. Three quarters of them are the
// nearest pods, which get the first attempts. The others are for failover, for example in another
// zone. Either part is larger if there are too few pods for the other. n is at most the number of
// all pods.
func TierSizes(n int, tiers [][]int) []int {
	far := 0
	for _, t := range tiers[1:] {
		far += len(t)
	}
	list := make([]int, len(tiers))
	list[0] = min(len(tiers[0]), n-min((n+3)/4, max(n-1, 0), far))
	for left := n - list[0]; left > 0; {
		for t := 1; t < len(tiers) && left > 0; t++ {
			if list[t] < len(tiers[t]) {
				list[t]++
				left--
			}
		}
	}
	return list
}
