package sim

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// This file has what the library's client needs for attempts without an AttemptTimeout. Packages health,
// breaker and failover read the real clock and a context for the same purpose, so each function names
// the code that it stands for.

const (
	// maxDeadlineTimeout bounds the timeout that package health derives from a deadline.
	maxDeadlineTimeout = 10 * time.Second

	// successesPerSample is the mean number of successes for each latency that package health records.
	successesPerSample = 16
)

// limitFromDeadline is that function of package health. fromClient says that the client of an inbound
// request has chosen the deadline.
func limitFromDeadline(left time.Duration, fromClient bool) evidence.TimeLimit {
	return evidence.TimeLimit{Timeout: min(left, maxDeadlineTimeout), CallerTimeout: left, Cancelled: fromClient, Unset: fromClient}
}

// reportedTimeout is that method of health.Attempt. It returns the timeout that the aggregators learn.
func reportedTimeout(limit evidence.TimeLimit) time.Duration {
	if limit.Cancelled {
		return coord.DefaultAttemptTimeout
	}
	return limit.Timeout
}

// recordLatency records the latency of a success as health.Attempt.End does. The sampling decides how
// soon the estimates follow the latencies of a stall, which no timeout bounds.
func (c *libraryClient) recordLatency(record *evidence.Record, took time.Duration) {
	now := c.now()
	if !record.Steady(now) {
		record.SetLastLatency(took)
	}
	if record.InWarmup(now-took) || c.rand.IntN(successesPerSample) == 0 {
		record.SampleLatency(now-took, took)
	}
}

// judgeUntimed completes the result of a failure, as health.Ending and the breaker's Judge do. If the
// caller has left, or is about to, the attempt counts only if it is overdue.
func (c *libraryClient) judgeUntimed(a *Attempt, e *model.AttemptResult, took time.Duration) {
	now, left, record := c.now(), c.timeLeft(a), &c.records[a.Endpoint]
	cancelled := e.CallerLeft && left > 0
	e.CallerLeft = e.CallerLeft || left <= attempts.Margin(left+took)+time.Millisecond
	if !e.CallerLeft {
		return
	}
	limit := a.state.admission.limit
	limit.Cancelled = cancelled || a.inbound
	e.Overdue = record.Overdue(now, took, c.eps[a.Endpoint].Advice().SlowFrom, limit)
	if e.Overdue && limit.Cancelled && record.DuplicateCancel(now) {
		e.Overdue = false
	}
}

// bypassedForTimeouts is that method of breaker.Breaker. It reports whether an endpoint is overdue or
// unresponsive, and calls have recently gone elsewhere.
func (c *libraryClient) bypassedForTimeouts(now time.Duration, at int) bool {
	if now-c.records[at].BypassedAt() >= model.IdleExpiryInGroup {
		return false
	}
	return c.records[at].MayBeOverdue() || c.eps[at].LimiterState(now).Unresponsive
}
