package healthcheck

import (
	"cmp"
	"slices"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Ranking lists the members that have a health check for a service. It is immutable. The zero
// Ranking is that of a process without a cluster.
type Ranking struct {
	Self  int            // the rank of this member; 0 is the highest
	Peers map[string]int // the ranks of the others
}

// Rank orders a member and its peers by rendezvous hashing. Any two members agree on which of them
// ranks higher, even if their lists differ.
func Rank(service, self string, peers []string) Ranking {
	seed := quorum.Hash("health check " + service) // so that the aggregators do not get this work too
	all := append(slices.Clone(peers), self)
	slices.SortFunc(all, func(a, b string) int {
		return cmp.Or(cmp.Compare(quorum.Mix(quorum.Hash(b)^seed), quorum.Mix(quorum.Hash(a)^seed)), cmp.Compare(a, b))
	})
	r := Ranking{Peers: make(map[string]int, len(all))}
	for rank, name := range all {
		r.Peers[name] = rank
	}
	r.Self = r.Peers[self]
	delete(r.Peers, self)
	return r
}
