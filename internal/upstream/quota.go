package upstream

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file records which quota rejects or delays the calls to a service. No endpoint sees that,
// because a call acquires its quotas before its attempt begins.

// QuotaRejected records that the named quota has rejected a call. The caller must count the call with
// CallFailed afterwards.
func (s *Service) QuotaRejected(name string) { s.calls.noteQuota(name) }

// QuotaDelayed counts a call that has waited for the named quota, however it has ended.
func (s *Service) QuotaDelayed(name string) {
	s.calls.noteQuota(name)
	s.calls.delayed.Add(1)
}

// TakeQuotaDelays returns how many calls a quota has delayed since its last use. Only the log counts
// them. They are no part of Calls, because the pacing of calls must not raise alerts about a service.
func (s *Service) TakeQuotaDelays() uint64 { return uint64(s.calls.delayed.Swap(0)) }

func (c *callCounter) noteQuota(name string) {
	c.quota.Store(&name)
	c.limited.Add(1)
}

// LimitingQuota returns the name of a quota that has recently rejected or delayed calls. It returns ""
// if there is none, or if most of the calls that fail or wait have another cause.
func (s *Service) LimitingQuota(now time.Duration) string {
	c := &s.calls
	name := c.quota.Load()
	if name == nil {
		return ""
	}
	c.add(now, inspect.CallCounts{}, model.FailedAttempts{})
	c.mu.Lock()
	defer c.mu.Unlock()
	var limited, affected uint32
	buckets, _ := c.window(secondOf(now))
	for _, b := range buckets {
		limited += b.limited
		affected += b.failed + b.waited
	}
	if 2*limited <= affected {
		return ""
	}
	return *name
}

// minTellingFailures is how many failed attempts can show a fault of a service whose calls a quota limits.
const minTellingFailures = 3

// areSporadic reports whether so few attempts have failed that a healthy service could have caused them.
func areSporadic(failed model.FailedAttempts, calls inspect.CallCounts) bool {
	n := failed.TimedOut + failed.Other + failed.Throttled
	return n < minTellingFailures || float64(n) < model.KeepsFailingShare*float64(calls.Succeeded+n)
}
