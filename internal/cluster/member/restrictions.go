package member

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Restriction is the cluster's decision about an endpoint that is restricted in some way. The values
// that it points to are shared and never modified, so any goroutine may read them.
type Restriction struct {
	Service, Endpoint string
	*model.Advice                       // for this member, whether or not it uses the endpoint
	Verdicts          []HandoverVerdict // the fresh verdicts
}

// HandoverVerdict is a verdict for a joining member. It is encoded only on demand, because verdicts
// change far more often than members join.
type HandoverVerdict struct {
	Origin wire.Origin
	AsOf   time.Duration // local time at which the verdict was decided
	Row    *wire.VerdictRow
}

// Encode returns the verdict as its aggregator would send it now.
func (h *HandoverVerdict) Encode(now time.Duration) ([]byte, error) {
	return wire.AppendVerdicts(nil, &wire.Verdicts{Origin: h.Origin, Age: max(now-h.AsOf, 0), Rows: []wire.VerdictRow{*h.Row}})
}

// AppendRestrictions appends all endpoints that any aggregator's fresh verdict restricts.
func (n *Member) AppendRestrictions(all []Restriction, now time.Duration) []Restriction {
	for _, s := range n.services.All() {
		for _, v := range s.views.All() {
			if v.restricted(now) {
				all = append(all, Restriction{s.name, v.endpoint, n.adviceOf(now, s, v), v.handover(now, s.name)})
			}
		}
	}
	return all
}

// restricted reports whether any fresh verdict restricts the endpoint.
func (v *view) restricted(now time.Duration) bool {
	for i := range v.verdicts {
		h := &v.verdicts[i]
		if !h.fresh(now) {
			continue
		}
		if !h.unrestricted() || h.ends > now {
			return true
		}
	}
	return false
}

// handover returns the fresh verdicts.
func (v *view) handover(now time.Duration, service string) []HandoverVerdict {
	all := make([]HandoverVerdict, 0, len(v.verdicts))
	for i := range v.verdicts {
		h := &v.verdicts[i]
		if !h.fresh(now) {
			continue
		}
		row := h.whole
		if row == nil {
			row = new(h.verdict(service, v.endpoint))
		}
		all = append(all, HandoverVerdict{h.origin, h.asOf, row})
	}
	return all
}

// Advised returns the advice about an endpoint. This member need not use the endpoint. The result
// is shared and must not be modified.
func (n *Member) Advised(now time.Duration, service, endpoint string) *model.Advice {
	s := n.services.Get(service)
	if s == nil {
		return defaultAdvice
	}
	v := s.views.Get(endpoint)
	if v == nil {
		return defaultAdvice
	}
	return n.adviceOf(now, s, v)
}

func (n *Member) adviceOf(now time.Duration, s *service, v *view) *model.Advice {
	if !s.used {
		first := *v // work on a copy, since nextAdvice updates the view
		return new(s.nextAdvice(now, &first, n.roster.Len()))
	}
	if v.advice == defaultAdvice {
		return new(v.last())
	}
	return v.advice
}
