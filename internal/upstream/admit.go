package upstream

import (
	"github.com/murmuration-go/murmuration/internal/model"
)

// Admit decides whether a first attempt may be sent at the admit ratio phi. r is uniformly random.
// Every attempt is admitted with probability phi, but admissions are spaced more evenly than
// independent draws would be. A cluster sends only a few probes per second, and chance should
// neither bunch them up nor leave long gaps.
//
// Each attempt adds a step to an accumulator, and is admitted if the sum passes a whole number. The
// average step is phi. Steps vary by half of that, so that no periodic traffic can synchronise with
// them. Above a ratio of 0.5, where gaps are rare, Admit makes an independent draw.
func (e *Endpoint) Admit(phi model.Ratio, r uint32) bool {
	if e == nil || phi > model.AdmitAll/2 {
		return model.Ratio(r) < phi || phi == model.AdmitAll
	}
	passed := &e.tally().passed
	if passed.Load() == 0 {
		passed.CompareAndSwap(0, uint64(r)|1) // a random start desynchronises the members
	}
	p := uint64(phi)
	step := p/2 + uint64(r)%(p+1+p&1) // phi on average
	sum := passed.Add(step)
	return sum>>16 != (sum-step)>>16
}
