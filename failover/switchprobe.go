package failover

import (
	"context"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/failover/internal/checker"
)

// This file finds out whether errors in a wrapper or in the credentials concern only the active entry.
// They may also come from a token service that all endpoints share, or from one customer's key, and a
// switch would then not help. Calls cannot show the difference, because a passive entry gets none.

// credentialProbeInterval is how long such errors must last before each round of probes. It is also the
// timeout of a probe.
const credentialProbeInterval = 2 * time.Second

// unpreparedStreak is a period without a response in which requests could not be prepared for the entry
// in use. switcher.mu guards it.
type unpreparedStreak struct {
	began      time.Duration
	nextProbe  time.Duration
	onlyActive bool // the latest probes have reached another entry, but not this one
}

// observeUnprepared records an attempt whose request could not be prepared. The caller holds s.mu.
func (s *switcher) observeUnprepared(o *outcome) {
	if s.unprepared == nil {
		s.unprepared = &unpreparedStreak{began: o.began, nextProbe: o.ended + credentialProbeInterval}
	}
	streak := s.unprepared
	if streak.onlyActive {
		s.machine.Suspected(o.ended, streak.began, o.retry)
	}
	if s.probing || o.ended < streak.nextProbe {
		return
	}
	s.probing = true
	streak.nextProbe = o.ended + credentialProbeInterval
	go s.probeCredentials(streak, s.inUse)
}

// probeCredentials runs one round of probes, and stores the result in streak.
func (s *switcher) probeCredentials(streak *unpreparedStreak, active string) {
	onlyActive := s.reachesOnlyOthers(active)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probing = false
	streak.onlyActive = onlyActive
}

func (s *switcher) reachesOnlyOthers(active string) bool {
	if s.reaches(active) {
		return false
	}
	others := slices.DeleteFunc(s.status().Endpoints, func(name string) bool { return name == active })
	if !slices.ContainsFunc(others, s.reaches) {
		return false
	}
	return !s.reaches(active) // A shared token service may have recovered meanwhile.
}

// reaches reports whether a probe gets through the wrappers to a server of an entry.
func (s *switcher) reaches(entry string) bool {
	defer func() { _ = recover() }() // A wrapper may rely on a value that only the contexts of calls have.
	probe := HealthCheck{Timeout: credentialProbeInterval, Check: func(ctx context.Context, e Endpoint) error {
		return checker.Request{Endpoint: e.forTransport(), Probe: true}.Send(ctx)
	}}
	return s.life.Err() == nil && s.checkEntry(s.life, probe, entry) == nil
}
