package upstream

import (
	"encoding/binary"
	"hash/fnv"
	"slices"
	"sync"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Policy holds hashes of this process's settings for its calls of one service, so that members can
// detect configuration drift: all replicas of a program should have the same settings.
type Policy struct {
	mu     sync.Mutex
	hashes coord.PolicyHashes
}

// set replaces the hashes of all parts, in which 0 stands for an absent part. It does nothing on a
// nil Policy.
func (p *Policy) set(group, budget uint64, breakers []uint64) {
	if p == nil {
		return
	}
	all := append([]uint64{group, budget}, breakers...)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hashes = coord.PolicyHashes{All: hashOf(all...), Group: hashOf(group), Budget: hashOf(budget), Breakers: hashOf(breakers...)}
}

// hashOf returns a hash of the distinct hashes of some parts, or 0 if all are absent.
func hashOf(parts ...uint64) uint32 {
	parts = slices.DeleteFunc(slices.Clone(parts), func(part uint64) bool { return part == 0 })
	if len(parts) == 0 {
		return 0
	}
	slices.Sort(parts)
	all := fnv.New32a()
	for _, part := range slices.Compact(parts) {
		_, _ = all.Write(binary.BigEndian.AppendUint64(nil, part))
	}
	return max(all.Sum32(), 1)
}

// Hashes returns the hashes of the whole policy and of its parts.
func (p *Policy) Hashes() coord.PolicyHashes {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hashes
}

// Hash returns one number for all settings: FNV-1a over the distinct hashes of the parts in
// ascending order, or 0 if there are none. It does not depend on which part has which hash. So
// a process that has not created the breaker of some endpoint yet has the same Hash as one that
// has, if that breaker's settings equal those of the others.
func (p *Policy) Hash() uint32 { return p.Hashes().All }
