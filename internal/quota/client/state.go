package client

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Explain returns what the member knows.
func (m *Member) Explain(now time.Duration) limits.State {
	s := limits.State{
		Limit: m.limit, Learned: m.learns && m.limit.Known(), Rate: m.rate, Live: m.live, Missing: m.missing,
		Wanted: m.want(now), Waiting: m.line.cost, Sums: m.sums,
	}
	if !s.Limit.Held() {
		s.Wanted = m.uses.rate(now) + m.line.cost
		if now-m.calledAt >= rests && m.line.len() == 0 {
			s.Wanted = 0
		}
	}
	var led bool
	if s.Level, led = m.allowed(now); led {
		s.By = limits.ByStewards
	} else if m.live+m.missing > 1 {
		s.By = limits.ByPart
	}
	s.Paused = max(m.pause.until-now, 0)
	s.FleetWanted = s.Wanted
	if led {
		var limit, others, wanted quorum.Largest[float64]
		for i := range m.heard {
			if h := &m.heard[i]; now-h.at < quota.Lease {
				limit.Add(h.Limit)
				others.Add(h.Others)
				wanted.Add(h.Wanted)
			}
		}
		s.Others, s.FleetWanted = others.Second, max(wanted.Second, s.Wanted)
		if s.Rate == 0 {
			s.Rate = limit.Second
		}
	} else if m.alone() && m.rate > 0 {
		s.Others = max(m.rate-m.law.Rate(1), 0)
	} else if m.alone() && m.law.Rate(1) < quota.Unlimited {
		s.Rate = m.law.Rate(1)
	}
	return s
}
