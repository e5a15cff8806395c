package client

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
)

// A call that cannot be admitted in time by what the member knows is queued provisionally if news is
// on its way: the provider's report of its remaining quota, or the aggregators' response to a request
// for a slot. If that news does not admit it, it is rejected.

// asksFirst reports whether a call that cannot wait for a slot to become free asks the aggregators for
// one. A member has no slots beyond those that it has asked for.
func (m *Member) asksFirst(r *Request) bool {
	return m.sharesSlots() && r.MayAsk && r.MaxWait < minUrgentInterval
}

// MaxWait returns how long a queued call should wait at most.
func (m *Member) MaxWait(r *Request) time.Duration {
	if m.asksFirst(r) {
		return quota.Tick
	}
	return r.MaxWait
}

// expectsNews reports whether news may admit a new call.
func (m *Member) expectsNews(now time.Duration, r *Request) bool {
	if m.asksFirst(r) {
		needsMore := m.want(now)+r.Cost > m.acknowledged
		return m.pause.remaining(now) == 0 && (needsMore || m.isAsking(now))
	}
	return r.Reported && r.MaxWait > 0 && m.awaitsRemainder(now, m.queue.cost+r.Cost)
}

// awaitsNews reports whether the news for a provisional call has yet to arrive.
func (m *Member) awaitsNews(now time.Duration, c queuedCall) bool {
	if m.limit.Held() {
		unacknowledged := c.id > m.acknowledgedID && m.want(now) > m.acknowledged
		return unacknowledged || m.isAsking(now)
	}
	return m.awaitsRemainder(now, c.cost)
}

// NextRejected removes a provisional call that can no longer be admitted in time from the queue, and
// returns its ID. It returns 0 if there is none. Call it whenever Next has returned 0.
func (m *Member) NextRejected(now time.Duration) WaitID {
	q := &m.queue
	for len(q.provisional) > 0 {
		first := q.provisional[0]
		at, queued := q.find(first)
		if queued && m.awaitsNews(now, q.calls[at]) {
			break
		}
		q.provisional = q.provisional[1:]
		if queued && m.Delay(now, first) > q.calls[at].deadline-now {
			m.Leave(first)
			return first
		}
	}
	return 0
}
