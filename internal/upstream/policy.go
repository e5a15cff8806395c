package upstream

import (
	"encoding/binary"
	"hash/fnv"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Policy holds hashes of this process's settings for its calls of one service, so that members can
// detect configuration drift: all replicas of a program should have the same settings. Set does
// nothing on a nil Policy.
type Policy struct {
	mu    sync.Mutex
	parts []policyPart // one for each endpoint, and a few more
	hash  atomic.Uint32
}

// policyPart is a part of the settings, and their hash.
type policyPart struct {
	name string
	hash uint64
}

// Set sets the values of one part of the settings. They must be the values in force, with defaults
// filled in, and the same in every process. The last call for a part wins.
func (p *Policy) Set(part string, v coord.Values) { p.replace(part, policyPart{part, v.Hash()}) }

// forget removes a part.
func (p *Policy) forget(part string) { p.replace(part) }

func (p *Policy) replace(part string, by ...policyPart) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.parts = slices.Concat(slices.DeleteFunc(p.parts, func(is policyPart) bool { return is.name == part }), by)
	hashes := make([]uint64, 0, len(p.parts))
	for _, is := range p.parts {
		hashes = append(hashes, is.hash)
	}
	p.hash.Store(hashOf(hashes))
}

// hashOf returns a hash of the distinct hashes of some parts, or 0 if there are none.
func hashOf(parts []uint64) uint32 {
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

// The names of the parts that packages failover and retry set.
const (
	PartGroup  = "group"
	PartBudget = "budget"
)

// Hashes returns the hashes of the whole policy and of its parts.
func (p *Policy) Hashes() coord.PolicyHashes {
	p.mu.Lock()
	defer p.mu.Unlock()
	var group, budget, breakers []uint64
	for _, is := range p.parts {
		switch is.name {
		case PartGroup:
			group = append(group, is.hash)
		case PartBudget:
			budget = append(budget, is.hash)
		default:
			breakers = append(breakers, is.hash)
		}
	}
	return coord.PolicyHashes{All: p.hash.Load(), Group: hashOf(group), Budget: hashOf(budget), Breakers: hashOf(breakers)}
}

// SetPolicy sets this process's settings for its calls of the endpoint.
func (e *Endpoint) SetPolicy(v coord.Values) {
	if e != nil {
		e.service.policy.Set(e.part(), v)
	}
}

func (e *Endpoint) part() string { return "endpoint " + e.name }

// Hash returns one number for all settings: FNV-1a over the distinct hashes of the parts in
// ascending order, or 0 if there are none. It does not depend on which part has which hash. So
// a process that has not created the breaker of some endpoint yet has the same Hash as one that
// has, if that breaker's settings equal those of the others.
func (p *Policy) Hash() uint32 { return p.hash.Load() }
