package upstream

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file counts the calls to a service by their outcome. That includes the calls that a quota rejects
// or delays, which no endpoint sees, because a call acquires its quotas before its attempt begins.

const (
	windowSeconds    = 10 // the longest rolling window of calls, and how long a success counts as recent
	minWindowSeconds = 3  // the shortest one, so that the status follows a recovery quickly
	minWindowCalls   = 20 // the window grows beyond its minimum until it holds this many calls
)

// callCounter counts the calls to a service by their outcome. A successful call costs nothing here:
// it is taken from the attempt counters of its endpoint when those are read.
type callCounter struct {
	exact                    atomic.Bool   // a group reports each failed call; see Service.derive
	byRetry                  atomic.Bool   // retry.Do does, unless there is a group
	retried                  atomic.Bool   // the estimate of failed calls has included a retry
	failed, rejected, waited atomic.Uint32 // not yet added to total
	broken                   atomic.Uint32 // likewise; see Service.CallBroke
	unproven                 atomic.Uint32 // likewise; see Service.CallSucceeded

	limited atomic.Uint32          // calls that a quota has rejected or delayed, not yet added to a bucket
	delayed atomic.Uint32          // see Service.TakeQuotaDelays
	quota   atomic.Pointer[string] // the name of the quota that has last rejected or delayed a call

	mu       sync.Mutex
	total    inspect.CallCounts
	seconds  []callBucket    // the seconds with calls that the rolling window may include, oldest first
	failures *recentFailures // nil until a call has failed

	// excess is how many successes must not be counted because their calls broke later. It applies
	// until the end of the second after excessAt, since a long call's success has left the window.
	excess   uint32
	excessAt int64
}

// callBucket holds the calls of one second.
type callBucket struct {
	second                                int64
	succeeded, failed, rejected, waited   uint32
	timedOutAttempts, failedAttempts      uint32
	downstreamAttempts, throttledAttempts uint32
	limited                               uint32 // calls that a quota has rejected or delayed
}

// secondOf needs 64 bits, because clock.Now counts from 1970.
func secondOf(now time.Duration) int64 { return int64(now / time.Second) }

// clockOf returns the reading of clock.Now at which a second begins.
func clockOf(second int64) time.Duration { return time.Duration(second) * time.Second }

// Overcounts reports whether the count of failed calls may include calls that succeeded in the end.
// Without a group or a retry budget, failed calls are estimated as failed and rejected attempts minus retries.
// The estimate takes a failed attempt for a failed call if its retry comes in a later tick.
func (s *Service) Overcounts() bool { return s.calls.estimated() && s.calls.retried.Load() }

// estimated reports whether nothing reports the failed calls.
func (c *callCounter) estimated() bool { return !c.exact.Load() && !c.byRetry.Load() }

// noteRetryLoop records that retry.Do reports the calls to the service.
func (c *callCounter) noteRetryLoop() {
	if !c.byRetry.Load() { // A load is cheaper than a store.
		c.byRetry.Store(true)
	}
}

// CallFailed counts a call that has failed after all its attempts. sent is false if it made none.
func (s *Service) CallFailed(sent bool) {
	if sent {
		s.calls.failed.Add(1)
	} else {
		s.calls.rejected.Add(1)
	}
}

// CallBroke counts a call as failed that had counted as a success, as when its response body breaks.
func (s *Service) CallBroke() { s.calls.broken.Add(1) }

// CallSucceeded counts a call whose attempt has the outcome model.Unproven, and so is missing from
// the successes of its endpoint.
func (s *Service) CallSucceeded() { s.calls.unproven.Add(1) }

// Queue counts a call that joins a wait queue for the first time.
func (s *Service) Queue() { s.calls.waited.Add(1) }

// Calls returns the cumulative counts. Successes are included up to the last tick.
func (s *Service) Calls(now time.Duration) inspect.CallCounts {
	return s.calls.add(now, inspect.CallCounts{}, model.FailedAttempts{})
}

// add adds d and the pending counts to the current second, and returns the totals.
func (c *callCounter) add(now time.Duration, d inspect.CallCounts, failed model.FailedAttempts) inspect.CallCounts {
	c.mu.Lock()
	defer c.mu.Unlock()
	rejected := uint64(c.rejected.Swap(0))
	d.Add(inspect.CallCounts{Failed: uint64(c.failed.Swap(0)) + rejected, Rejected: rejected, Waited: uint64(c.waited.Swap(0))})
	d.Succeeded += uint64(c.unproven.Swap(0))
	c.countBroken(secondOf(now), &d)
	if limited := c.limited.Swap(0); limited > 0 {
		c.bucket(secondOf(now)).limited += limited
	}
	if d == (inspect.CallCounts{}) && failed == (model.FailedAttempts{}) {
		return c.total
	}
	b := c.bucket(secondOf(now))
	b.succeeded += uint32(d.Succeeded)
	b.failed += uint32(d.Failed)
	b.rejected += uint32(d.Rejected)
	b.waited += uint32(d.Waited)
	b.timedOutAttempts += uint32(failed.TimedOut)
	b.failedAttempts += uint32(failed.Other)
	b.downstreamAttempts += uint32(failed.Downstream)
	b.throttledAttempts += uint32(failed.Throttled)
	if d.Failed > 0 {
		if c.failures == nil {
			c.failures = new(recentFailures)
		}
		c.failures.add(b.second, d.Failed)
	}
	c.total.Add(d)
	return c.total
}

// pending reports whether any call has not been added to the totals yet.
func (c *callCounter) pending() bool {
	return c.failed.Load()|c.broken.Load()|c.unproven.Load()|c.rejected.Load()|c.waited.Load() != 0
}

// countBroken adds the calls that broke after their success to the failures in d, in place of as
// many successes. The caller holds mu.
func (c *callCounter) countBroken(second int64, d *inspect.CallCounts) {
	if second-c.excessAt > 1 {
		c.excess = 0
	}
	if n := c.broken.Swap(0); n > 0 {
		d.Failed += uint64(n)
		c.excess += n
		c.excessAt = second
	}
	n := min(uint64(c.excess), d.Succeeded)
	d.Succeeded -= n
	c.excess -= uint32(n)
}

// bucket returns the bucket of the given second. When it starts a new one, it drops those that have
// left the rolling window for good. The caller holds mu.
func (c *callCounter) bucket(second int64) *callBucket {
	second = c.notBeforeNewest(second)
	if n := len(c.seconds); n > 0 && c.seconds[n-1].second == second {
		return &c.seconds[n-1]
	}
	inWindow, _ := c.window(second)
	c.seconds = append(c.seconds[:copy(c.seconds, inWindow)], callBucket{second: second})
	return &c.seconds[len(c.seconds)-1]
}

// notBeforeNewest returns the second of the newest bucket if the given one is a little earlier,
// because concurrent callers may have read the clock in a different order. A larger step back is
// kept: a testing/synctest bubble has its own clock. The caller holds mu.
func (c *callCounter) notBeforeNewest(second int64) int64 {
	if n := len(c.seconds); n > 0 && c.seconds[n-1].second-second < windowSeconds {
		return max(second, c.seconds[n-1].second)
	}
	return second
}

// window returns the buckets in the rolling window that ends with the given second, and the
// window's length in seconds. The caller holds mu.
func (c *callCounter) window(second int64) (buckets []callBucket, length int64) {
	second = c.notBeforeNewest(second)
	first := len(c.seconds)
	calls := uint32(0)
	for length = windowSeconds; first > 0; first-- {
		b := &c.seconds[first-1]
		age := second - b.second
		if age >= length || age < 0 {
			break
		}
		calls += b.succeeded + b.failed
		if calls >= minWindowCalls {
			length = min(length, max(age+1, minWindowSeconds))
		}
	}
	return c.seconds[first:], length
}

// recent returns the calls and the failed attempts in the rolling window, and its length.
func (c *callCounter) recent(now time.Duration) (n inspect.CallCounts, failed model.FailedAttempts, window time.Duration) {
	c.add(now, inspect.CallCounts{}, model.FailedAttempts{})
	c.mu.Lock()
	defer c.mu.Unlock()
	buckets, length := c.window(secondOf(now))
	for _, b := range buckets {
		n.Add(inspect.CallCounts{Succeeded: uint64(b.succeeded), Failed: uint64(b.failed), Rejected: uint64(b.rejected), Waited: uint64(b.waited)})
		failed.TimedOut += uint64(b.timedOutAttempts)
		failed.Other += uint64(b.failedAttempts)
		failed.Downstream += uint64(b.downstreamAttempts)
		failed.Throttled += uint64(b.throttledAttempts)
	}
	return n, failed, time.Duration(length) * time.Second
}

// recentFailures returns how many calls have failed within the last half minute.
func (c *callCounter) recentFailures(now time.Duration) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failures.sum(c.notBeforeNewest(secondOf(now)))
}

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

const (
	failurePeriods       = 6
	failurePeriodSeconds = 5
)

// recentFailures counts the failed calls of the last half minute. The rolling window of calls is too
// short for that: at a low failure rate it often holds no failure.
type recentFailures [failurePeriods]struct {
	period int64
	failed uint32
}

func (r *recentFailures) add(second int64, failed uint64) {
	period := second / failurePeriodSeconds
	b := &r[uint64(period)%failurePeriods]
	if b.period != period {
		b.period = period
		b.failed = 0
	}
	b.failed += uint32(failed)
}

// sum is valid on a nil receiver.
func (r *recentFailures) sum(second int64) (failed uint64) {
	if r == nil {
		return 0
	}
	for _, b := range r {
		if age := second/failurePeriodSeconds - b.period; 0 <= age && age < failurePeriods {
			failed += uint64(b.failed)
		}
	}
	return failed
}
