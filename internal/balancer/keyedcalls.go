package balancer

import (
	"math/bits"
	"sync/atomic"
)

// maxKeyedCalls is the mean count for each endpoint at which all counts are halved. They therefore
// cover about 50 calls for each endpoint.
const maxKeyedCalls = 66

// KeyedCalls counts a member's recent calls with an affinity key at one endpoint. The zero value is
// ready to use, and it is safe for concurrent use. It takes no lock, because a count that is lost or
// halved twice only loosens the bound for a few calls.
type KeyedCalls struct{ n atomic.Uint32 }

func (c *KeyedCalls) read() uint32 { return c.n.Load() }

// CountKeyed records that the first attempt of a keyed call goes to a preferred endpoint.
func (t *Table) CountKeyed(v KeyedView, endpoint int) {
	v.KeyedCalls(endpoint).n.Add(1)
	if sumKeyedCalls(v, t.preferredSet) < maxKeyedCalls*len(t.preferred) {
		return
	}
	for _, i := range t.preferred {
		c := v.KeyedCalls(i)
		c.n.Store(c.read() / 2)
	}
}

// sumKeyedCalls returns the number of recent keyed calls at the endpoints in set.
func sumKeyedCalls(v KeyedView, set uint64) (sum int) {
	for ; set != 0; set &= set - 1 {
		sum += int(v.KeyedCalls(bits.TrailingZeros64(set)).read())
	}
	return sum
}
