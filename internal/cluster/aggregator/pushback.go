package aggregator

import (
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// When an endpoint asks one member to back off (pushback), the request applies to all members. That
// member may be mistaken or dishonest, so the aggregator shares the second longest pushback that
// reporters have seen within five seconds. One reporter alone delays no other member's retries, and
// an exaggerated pushback counts only as far as a second reporter confirms it. Once shared, a
// pushback lasts until its end even if the reporters stop seeing it, as they will, because they
// obey it.
//
// A pushback without a failure comes from a 429, which may concern only some members' addresses or
// customers. It is shared only while no member has a success.

// sharePushback updates the time until which retries to the endpoint must wait. It uses only each
// member's newest report, so the result does not depend on the order of arrival.
func (agg *Aggregator) sharePushback(t *Pool) {
	ends, afterFailures := quorum.AtLeast(t.now), quorum.AtLeast(t.now)
	for r := range t.all {
		p := r.distress.Get().pushback
		if p.Left == 0 || t.now-r.receivedAt+p.Ago > model.PushbackTTL {
			continue
		}
		end := r.receivedAt + min(p.Left, model.MaxPushback)
		ends.Add(end)
		if r.failureTicks > 0 {
			afterFailures.Add(end)
		}
	}
	if t.count(func(r *contribution) bool { return r.succeededLately(t.now) }) > 0 {
		ends = afterFailures
		if agg.onlyThrottled {
			agg.pushbackUntil = t.now
		}
	}
	if ends.Second > agg.pushbackUntil {
		agg.onlyThrottled = afterFailures.Second == t.now
	}
	agg.pushbackUntil = max(agg.pushbackUntil, ends.Second) // ends.Second is now if there is no pushback
}
