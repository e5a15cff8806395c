// Package subset decides which pods a process talks to if there are more than it should. It is pure.
//
// A process by itself chooses at random. The members of a cluster share the pods out, by package deal.
package subset

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"
)

// Member is a process that calls the pods.
type Member struct{ Name, Zone string }

// Pod is one of the pods that a process may talk to. How near it is follows balancer.Compare, which a program
// with a cluster but no group does not link.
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

// Rule returns the indices of the pods that a process in a zone talks to: size of them, or up to most if the members
// are few. They are in an order that differs between processes, so that not all of them turn to the
// same pod first. One pod more or less changes few of the choices.
type Rule func(zone string, pods []Pod, size, most int) []int

// Cluster is a cluster whose members share the pods out.
type Cluster interface {
	// CoordSubset returns a new Rule for one service of this member, or nil if it stands for no cluster.
	CoordSubset() Rule
}

// Alone returns the Rule of a process that knows no others. In each tier it takes the pods for which the hash of both names is lowest.
func Alone(self string) Rule {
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
		for t, n := range Parts(min(size, len(pods)), tiers) {
			slices.SortFunc(tiers[t], byHash)
			chosen = append(chosen, tiers[t][:n]...)
		}
		slices.SortFunc(chosen, byHash)
		return chosen
	}
}

// Tiers returns the indices of the pods, those that are equally near to a zone together and the
// nearest first. Within a tier they are in the order of their names.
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

// Parts returns how many of a process's n pods are in each tier. Three quarters of them are the nearest
// pods, which get the first attempts. The others are for failover, in another zone for example. Either
// part is larger if there is not enough of the other. n is at most the number of all pods.
func Parts(n int, tiers [][]int) []int {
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
