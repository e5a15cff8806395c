package gossip

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/hub"
	"github.com/murmuration-go/murmuration/internal/quorum"
)

// record adds a point to the history of each endpoint, once a second.
func (w *watcher) record(now time.Duration, k *known) {
	h := &w.c.history
	span := now - w.recorded
	if !h.on.Load() || span < pointEvery-tick/2 {
		return
	}
	w.recorded = now
	at := time.Now().UnixMilli()
	without := 0
	for u := range k.endpoints {
		n := &u.notes
		if n.past == nil {
			if n.past = h.open(u.service, u.ep.Name(), n.Totals); n.past == nil {
				without++
			}
			continue
		}
		q := n.rates(span)
		verdicts, demand := k.verdicts(now, u.service, u.ep.Name())
		q.at, q.phi, q.demand = at, float32(shown(u.ep, now)), float32(float64(demand)/1000)
		n.past.add(q, verdicts)
	}
	h.note(without, k.voices(now))
}

// shown returns the share of the first attempts that may go, whoever has decided that. While this process's own breaker is not
// closed it is 0, although the breaker sends probes.
func shown(e *hub.Endpoint, now time.Duration) float64 {
	if phi := e.Through(); phi < 1 || e.Advice().Ordered() {
		return phi
	}
	return e.Window(now).Through
}

// verdicts returns the stewards' verdicts about an endpoint. demand is the cluster's first attempts there, in thousandths per second,
// as at least two fresh verdicts confirm.
func (k *known) verdicts(now time.Duration, service, endpoint string) (all []Verdict, demand uint64) {
	var demands quorum.Largest[uint64]
	for v := range k.node.Verdicts(now, service, endpoint) {
		all = append(all, Verdict{
			Service: service, Endpoint: endpoint, Steward: v.Origin.Member, State: v.Row.State.String(),
			Opinion: opinion(v.Row.Phi, v.Row.Mode), Age: v.Age, Fresh: v.Fresh,
		})
		if v.Fresh {
			demands.Add(v.Row.Demand)
		}
	}
	return all, demands.Second
}

// voices returns when each live member was last heard.
func (k *known) voices(now time.Duration) map[string]voice {
	all := map[string]voice{}
	for _, m := range k.members {
		if h, ok := k.node.Heard(m.Name); ok {
			v := voice{at: time.Now().Add(h.At - now)}
			if h.Trust >= 0 {
				v.trust = &h.Trust
			}
			all[m.Name] = v
		}
	}
	return all
}

// rates returns by how much the counters have grown per second since the last point.
func (n *notes) rates(span time.Duration) point {
	is, was := n.Totals, n.past.totals
	n.past.totals = is
	rate := func(is, was uint64) float32 { return float32(float64(is-was) / span.Seconds()) }
	return point{
		wanted: rate(is.Demand, was.Demand), ok: rate(is.OK, was.OK),
		failed: rate(is.FailSlow+is.FailFast, was.FailSlow+was.FailFast), retries: rate(is.Retries, was.Retries),
	}
}
