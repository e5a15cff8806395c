package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/retry"
)

// traffic makes the calls of a replica, whether or not earlier calls have ended, and counts their
// outcomes. Its methods are called from one goroutine.
type traffic struct {
	clients  []client
	started  int
	inFlight sync.WaitGroup

	mu    sync.Mutex
	stats callStats
}

// callStats describes the calls that have ended. An outcome is "ok", "failed", or "refused by"
// followed by local, cluster or operator.
type callStats struct {
	Calls    map[string]int          `json:"calls"`    // by outcome
	Services map[string]serviceStats `json:"services"` // by name
	Took     map[int]int             `json:"took"`     // by latency in ms, to two significant digits
	Errors   []string                `json:"errors"`   // since the previous status, with all attempts
}

type serviceStats struct {
	Good int    `json:"good"` // number of successful calls
	Last string `json:"last"` // outcome of the latest call
}

// maxErrors limits the errors in one status. Scenarios examine errors only if there are few.
const maxErrors = 20

// startCall starts a call to the next service in round-robin order.
func (t *traffic) startCall(timeout time.Duration) {
	c := t.clients[t.started%len(t.clients)]
	t.started++
	t.inFlight.Go(func() {
		log := &attemptLog{began: time.Now()}
		ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), attemptLogKey{}, log), timeout)
		defer cancel()
		t.record(c.service, log, c.call(ctx))
	})
}

func (t *traffic) record(service string, log *attemptLog, err error) {
	ms := int(time.Since(log.began).Milliseconds())
	for unit := 10; ms >= 10*unit; unit *= 10 {
		ms -= ms % unit
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stats.Services[service]
	if refusal, ok := errors.AsType[*breaker.OpenError](err); ok {
		s.Last = "refused by " + refusal.Source.String()
	} else if err != nil {
		s.Last = "failed"
	} else {
		s.Good, s.Last = s.Good+1, "ok"
	}
	t.stats.Services[service] = s
	t.stats.Calls[s.Last]++
	t.stats.Took[ms]++
	if err != nil && len(t.stats.Errors) < maxErrors {
		t.stats.Errors = append(t.stats.Errors, fmt.Sprintf("%v [%s]", err, strings.Join(log.failed, "; ")))
	}
}

// snapshot returns a copy of the statistics, and clears the list of errors.
func (t *traffic) snapshot() callStats {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stats
	t.stats.Errors = nil
	return callStats{maps.Clone(s.Calls), maps.Clone(s.Services), maps.Clone(s.Took), s.Errors}
}

// An attemptLog lists the failed attempts of one call. The call's context carries it.
type attemptLog struct {
	began  time.Time
	failed []string
}

type attemptLogKey struct{}

// recordAttempt is an AttemptEnd hook.
func recordAttempt(ctx context.Context, a retry.Attempt, err error) {
	if log, ok := ctx.Value(attemptLogKey{}).(*attemptLog); ok && err != nil {
		log.failed = append(log.failed, fmt.Sprintf("%d at %s, ended after %v, token %v: %v",
			a.Number, a.Endpoint, time.Since(log.began).Round(time.Millisecond), a.Token, err))
	}
}
