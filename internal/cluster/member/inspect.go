package member

import (
	"iter"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// Verdict is a steward's verdict as this member holds it.
type Verdict struct {
	Origin wire.Origin
	Row    *Said         // valid until the member's next call
	Age    time.Duration // since the verdict was decided
	Fresh  bool          // it has not expired
	// Elsewhere says that it is about another server than the one that this member calls under the
	// endpoint's name.
	Elsewhere bool
}

// Verdicts returns the verdicts about an endpoint that the member holds, expired ones included.
// There is at most one per steward, in the order in which the stewards were first heard.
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
		for i := range v.held {
			if h := &v.held[i]; !yield(Verdict{h.origin, &h.row, now - h.asOf, h.fresh(now), h.elsewhere(v.target)}) {
				return
			}
		}
	}
}

// Heard is what a member knows of another member's health.
type Heard struct {
	At    time.Duration // when its last message came
	Trust float64       // how far it trusted its own view then, 0 to 1; -1 if it has never said
}

// Heard returns what is known about a member. It returns false if the member has never heard from
// it. That is normal: members write only to the stewards of the services that they use.
func (n *Member) Heard(member string) (Heard, bool) {
	h, ok := n.heard[member]
	return h, ok
}

// Sizes counts what a member keeps. Every number has a bound, so messages cannot make a member grow
// without limit.
type Sizes struct {
	Services  int // services used or heard of; at most MaxKnown
	Views     int // most endpoints known of any one service; at most facts.MaxJudged + 2 * facts.MaxEndpoints
	Duties    int // most endpoints of any one service that the member is a steward for, those of each program added up; at most facts.MaxJudged
	Callers   int // most members that report about any one service; at most all members
	Reporters int // most reporters of any one endpoint; at most law.MaxReporters
}

// Sizes returns the present sizes.
func (n *Member) Sizes() (z Sizes) {
	z.Services = n.services.Len()
	for _, s := range n.services.All() {
		z.Views = max(z.Views, s.views.Len())
		z.Duties = max(z.Duties, s.judged())
		callers := 0
		for _, c := range s.crews {
			callers += c.callers.Len()
			for _, d := range c.duties.All() {
				z.Reporters = max(z.Reporters, d.law.Reporters())
			}
		}
		z.Callers = max(z.Callers, callers)
	}
	return z
}
