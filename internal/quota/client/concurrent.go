package client

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/quota"
)

// slots returns how many calls this member may have in flight.
func (m *Member) slots(now time.Duration) float64 {
	if m.live+m.missing == 1 {
		return m.limit.Count
	}
	if level, allocated := m.level(now); allocated {
		return math.Floor(min(level, m.acknowledged) + 1e-6)
	} else if now-m.askedAt < quota.Tick { // the aggregators are about to respond
		return m.inFlight
	}
	u := float64(quorum.Mix(m.seed+uint64(now/quota.RotationPeriod))>>11) / (1 << 53)
	return math.Floor(m.equalShare() + u)
}

// waitForSlot is like wait, for a concurrency limit. A call that needs more slots than exist is
// admitted when all are free.
func (m *Member) waitForSlot(now time.Duration, cost, extra float64) time.Duration {
	if m.inFlight+min(cost, m.limit.Count) <= m.slots(now)+1e-9 {
		return 0
	}
	want := m.want(now) + extra
	if m.live < 2 || want <= m.acknowledged {
		return quota.Tick // There is nothing to ask for.
	}
	untilAsk := m.lastAt + minUrgentInterval/2 - now
	if untilAsk <= 0 {
		m.urgent = true
		return quota.Tick
	}
	if m.last.Urgent && want <= m.last.Want {
		return quota.Tick // It has just asked, and the responses will wake the call.
	}
	return untilAsk
}
