package member

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Standing is what the cluster has decided about an endpoint for which it does not leave everything
// as usual.
type Standing struct {
	Service, Endpoint string
	*model.Advice              // that holds for this member, whether or not it uses the endpoint
	Verdicts          [][]byte // the stewards' fresh verdicts as messages, for a member that joins
}

// Standing returns all endpoints for which a steward has decided something other than the usual.
func (n *Member) Standing(now time.Duration) (all []Standing) {
	for _, s := range n.services.All() {
		for _, v := range s.views.All() {
			if slices.ContainsFunc(v.held, func(h held) bool { return h.fresh(now) && (!h.usual() || h.ends > now) }) {
				all = append(all, Standing{s.name, v.endpoint, n.Advised(now, s.name, v.endpoint), v.messages(now, s.name)})
			}
		}
	}
	return all
}

// messages returns the fresh verdicts as their stewards would send them now.
func (v *view) messages(now time.Duration, service string) (all [][]byte) {
	for i := range v.held {
		h := &v.held[i]
		if !h.fresh(now) {
			continue
		}
		m := &wire.Verdicts{Origin: h.origin, Age: max(now-h.asOf, 0), Rows: []wire.VerdictRow{h.verdict(service, v.endpoint)}}
		if data, err := wire.AppendVerdicts(nil, m); err == nil { // a row that came by a message fits into one
			all = append(all, data)
		}
	}
	return all
}

// Advised returns the advice about an endpoint. This member need not use the endpoint.
func (n *Member) Advised(now time.Duration, service, endpoint string) *model.Advice {
	s := n.services.Get(service)
	if s == nil {
		return usual
	}
	v := s.views.Get(endpoint)
	if v == nil {
		return usual
	}
	if s.used {
		return new(v.last())
	}
	first := *v // the view itself is for members that use the service
	a := s.next(now, &first, n.roster.Len())
	return &a
}
