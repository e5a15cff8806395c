package failover

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// This file finds out whether errors in a wrapper or in the credentials concern only the active entry.
// They may also come from a token service that all endpoints share, or from one customer's key, and a
// switch would then not help. Calls cannot show the difference, because a passive entry gets none.

const (
	credentialProbeInterval   = 2 * time.Second // the shortest time between two rounds of probes
	minCredentialProbeTimeout = time.Second     // A passive entry needs a new connection and a new token.

	// A shared token service with intermittent errors can fail only the active entry by chance, in up to a
	// quarter of the comparisons. A round therefore repeats them, up to this number and for this time.
	credentialComparisons    = 6
	credentialComparisonTime = time.Second
)

// unpreparedStreak is a period without a response in which requests could not be prepared for the entry
// in use. switcher.mu guards it.
type unpreparedStreak struct{ began, nextProbe time.Duration }

// observeUnprepared records an attempt at t whose request could not be prepared. ctx is that of its call.
func (s *switcher) observeUnprepared(ctx context.Context, t *target, o *outcome) {
	if t.isSwitchedAway() || !s.reliesOnWrappers() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unprepared == nil {
		roundTime := 2 * o.took // A round probes this entry at least twice.
		s.unprepared = &unpreparedStreak{began: o.began, nextProbe: o.began + conclusiveWait - roundTime}
	}
	if s.probing || o.ended < s.unprepared.nextProbe {
		return
	}
	s.probing = true
	s.unprepared.nextProbe = o.ended + credentialProbeInterval
	go s.probeCredentials(attempts.Detach(ctx), s.unprepared, s.inUse) // A wrapper may need the call's values.
}

// probeCredentials runs one round of probes. Its result counts only if streak still lasts.
func (s *switcher) probeCredentials(ctx context.Context, streak *unpreparedStreak, active string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	onlyActive := s.reachesOnlyOthers(ctx, active)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probing = false
	current := s.unprepared == streak && active == s.machine.Active()
	if onlyActive && current {
		s.machine.Unusable(clock.Now(), streak.began)
	}
}

func (s *switcher) reachesOnlyOthers(ctx context.Context, active string) bool {
	defer func() {
		if v := recover(); v != nil { // Its text may have a secret.
			s.dir.logProblem(slog.LevelError, "failover: a wrapper has panicked in a probe of the credentials", fmt.Errorf("panic of type %T", v))
		}
	}()
	timeout := cmp.Or(s.dir.config().calls.Timeout, conclusiveWait)
	probe := HealthCheck{Check: sendProbe, Timeout: max(timeout, minCredentialProbeTimeout)}
	reaches := func(entry string) bool {
		return ctx.Err() == nil && s.checkEntry(ctx, probe, entry) == nil
	}
	began := clock.Now()
	if reaches(active) {
		return false
	}
	others := slices.DeleteFunc(s.status().Endpoints, func(name string) bool { return name == active })
	for range credentialComparisons {
		if !slices.ContainsFunc(others, reaches) {
			return false
		}
		if reaches(active) { // A shared token service may have recovered meanwhile.
			return false
		}
		if clock.Now()-began >= credentialComparisonTime {
			break
		}
	}
	return true
}

// sendProbe sends an OPTIONS request or a gRPC health check through the group's newest transport. It has
// the context values of a failed call, but not its headers. Any response passes.
func sendProbe(ctx context.Context, e Endpoint) error {
	return checker.Request{Endpoint: e.forTransport(), Probe: true}.Send(ctx)
}
