package member

import (
	"iter"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// Verdict is an aggregator's verdict as this member has stored it.
type Verdict struct {
	Origin wire.Origin
	Row    *CompactVerdict // valid until the next call of a Member method
	Age    time.Duration   // since the verdict was decided
	Fresh  bool            // it has not expired
	// Elsewhere is set if the verdict is about a different server than the one that this member
	// calls under the endpoint's name.
	Elsewhere bool
}

// Verdicts returns the stored verdicts about an endpoint, including expired ones. There is at most
// one per aggregator, in the order in which the aggregators' first verdicts arrived.
func (n *Member) Verdicts(now time.Duration, service, endpoint string) iter.Seq[Verdict] {
	return func(yield func(Verdict) bool) {
		s := n.services.Get(service)
		if s == nil {
			return
		}
		v := s.views.Get(endpoint)
		if v == nil {
			return
		}
		for i := range v.verdicts {
			if h := &v.verdicts[i]; !yield(Verdict{h.origin, &h.row, now - h.asOf, h.fresh(now), h.elsewhere(v.target)}) {
				return
			}
		}
	}
}

// Contact describes the last message from another member.
type Contact struct {
	At    time.Duration // when the message arrived
	Trust float64       // its confidence in its own observations, 0 to 1; -1 if never reported
}

// LastContact returns the last contact with a member. It returns false if no message has arrived
// from that member. That is normal: members write only to the aggregators of the services that they
// use.
func (n *Member) LastContact(member string) (Contact, bool) {
	h, ok := n.contacts[member]
	return h, ok
}

// Sizes measures a member's state. Every number is bounded, so messages cannot make a member grow
// without limit.
type Sizes struct {
	// Services counts the services that are used or known. It is at most MaxKnown.
	Services int
	// Views is the largest number of known endpoints of one service. It is at most model.MaxJudged
	// + 2*model.MaxEndpoints.
	Views int
	// Aggregated is the largest number of endpoints of one service that the member aggregates,
	// summed over programs. It is at most model.MaxJudged.
	Aggregated int
	// Callers is the largest number of members that report about one service. It is at most the
	// cluster size.
	Callers int
	// Reporters is the largest number of reporters of one endpoint. It is at most
	// aggregator.MaxReporters.
	Reporters int
}

// Sizes returns the current sizes.
func (n *Member) Sizes() (z Sizes) {
	z.Services = n.services.Len()
	for _, s := range n.services.All() {
		z.Views = max(z.Views, s.views.Len())
		z.Aggregated = max(z.Aggregated, s.aggregatedCount())
		callers := 0
		for _, c := range s.programs {
			callers += c.callers.Len()
			for _, d := range c.endpoints.All() {
				z.Reporters = max(z.Reporters, d.agg.Reporters())
			}
		}
		z.Callers = max(z.Callers, callers)
	}
	return z
}
