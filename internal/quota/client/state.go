package client

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Explain returns the member's view of the quota.
func (m *Member) Explain(now time.Duration) limits.State {
	s := limits.State{
		Limit: m.limit, Learned: m.learns && m.limit.Known(), Rate: m.rate, Live: m.live, Missing: m.missing,
		Wanted: m.want(now), Waiting: m.queue.cost, Sums: m.sums,
	}
	if !s.Limit.Held() {
		s.Wanted = m.slowDemand.rate(now) + m.queue.cost
		if now-m.calledAt >= idleAfter && m.queue.len() == 0 {
			s.Wanted = 0
		}
	}
	var allocated bool
	if s.Level, allocated = m.allowed(now); allocated {
		s.By = limits.ByAggregators
	} else if m.live+m.missing > 1 {
		s.By = limits.ByPart
		s.Outage = m.outage(now)
	}
	s.Paused = max(m.pause.until-now, 0)
	s.FleetWanted = s.Wanted
	if allocated {
		var limit, others, wanted quorum.Largest[float64]
		for i := range m.allocations {
			if h := &m.allocations[i]; now-h.at < quota.Lease {
				limit.Add(h.Limit)
				others.Add(h.Others)
				wanted.Add(h.Wanted)
			}
		}
		s.Others = others.Second
		s.FleetWanted = max(wanted.Second, s.Wanted)
		if s.Rate == 0 {
			s.Rate = limit.Second
		}
	} else if m.standalone() && m.rate > 0 {
		s.Others = max(m.rate-m.estimator.Rate(1), 0)
	} else if m.standalone() && m.estimator.Rate(1) < quota.Unlimited {
		s.Rate = m.estimator.Rate(1)
	}
	return s
}

// outage returns whether aggregators have failed to respond to this member's reports.
func (m *Member) outage(now time.Duration) limits.Outage {
	if !m.responseDue(now) {
		return limits.NoOutage
	}
	responding := 0
	for i := range m.allocations {
		if now-m.allocations[i].at < quota.Lease {
			responding++
		}
	}
	switch responding {
	case 0:
		return limits.NoneResponds
	case 1:
		return limits.OneResponds
	}
	return limits.NoOutage // Under a concurrency limit, the latest request is still in flight.
}
