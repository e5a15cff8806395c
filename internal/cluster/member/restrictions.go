package member

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Restriction is the cluster's decision about an endpoint that is restricted in some way.
type Restriction struct {
	Service, Endpoint string
	*model.Advice              // for this member, whether or not it uses the endpoint
	Verdicts          [][]byte // the fresh verdicts, encoded for a joining member
}

// Restrictions returns all endpoints that any aggregator's fresh verdict restricts.
func (n *Member) Restrictions(now time.Duration) (all []Restriction) {
	for _, s := range n.services.All() {
		for _, v := range s.views.All() {
			if slices.ContainsFunc(v.verdicts, func(h storedVerdict) bool { return h.fresh(now) && (!h.unrestricted() || h.ends > now) }) {
				all = append(all, Restriction{s.name, v.endpoint, n.Advised(now, s.name, v.endpoint), v.messages(now, s.name)})
			}
		}
	}
	return all
}

// messages returns the fresh verdicts, encoded as their aggregators would send them now.
func (v *view) messages(now time.Duration, service string) (all [][]byte) {
	for i := range v.verdicts {
		h := &v.verdicts[i]
		if !h.fresh(now) {
			continue
		}
		m := &wire.Verdicts{Origin: h.origin, Age: max(now-h.asOf, 0), Rows: []wire.VerdictRow{h.verdict(service, v.endpoint)}}
		if data, err := wire.AppendVerdicts(nil, m); err == nil { // a received row always fits
			all = append(all, data)
		}
	}
	return all
}

// Advised returns the advice about an endpoint. This member need not use the endpoint.
func (n *Member) Advised(now time.Duration, service, endpoint string) *model.Advice {
	s := n.services.Get(service)
	if s == nil {
		return defaultAdvice
	}
	v := s.views.Get(endpoint)
	if v == nil {
		return defaultAdvice
	}
	if s.used {
		return new(v.last())
	}
	first := *v // work on a copy, since nextAdvice updates the view
	a := s.nextAdvice(now, &first, n.roster.Len())
	return &a
}
