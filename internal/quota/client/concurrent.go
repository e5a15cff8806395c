package client

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/quota"
)

// places returns how many calls this member may have under way.
func (m *Member) places(now time.Duration) float64 {
	if m.live+m.missing == 1 {
		return m.limit.Count
	}
	if level, led := m.level(now); led {
		return math.Floor(min(level, m.counted) + 1e-6)
	} else if now-m.askedAt < quota.Tick { // they are about to answer
		return m.under
	}
	u := float64(quorum.Mix(m.seed+uint64(now/quota.Phase))>>11) / (1 << 53)
	return math.Floor(m.own() + u)
}

// waitForPlace is wait for a limit on calls at the same time. A call that needs more places than there are goes when all are free.
func (m *Member) waitForPlace(now time.Duration, cost, extra float64) time.Duration {
	if m.under+min(cost, m.limit.Count) <= m.places(now)+1e-9 {
		return 0
	}
	if m.live > 1 && !m.asking && now-m.lastAt > ask/2 {
		m.asking = m.want(now)+extra > m.counted
	}
	return quota.Tick
}
