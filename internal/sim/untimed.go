package sim

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// This file has what the library's client needs for attempts without an AttemptTimeout. Packages health
// and breaker read the real clock and a context for that, so each function names the code that it stands for.

// recordLatency records the latency of a success as health.Attempt.End does. The sampling decides how
// soon the estimates follow the latencies of a stall, which no timeout bounds.
func (c *libraryClient) recordLatency(record *evidence.Record, took time.Duration) {
	now := c.now()
	if !record.Steady(now) {
		record.SetLastLatency(took)
	}
	if record.InWarmup(now-took) || c.rand.IntN(health.SuccessesPerSample) == 0 {
		record.SampleLatency(now-took, took)
	}
}

// judgeUntimed completes the result of a failure, as health.Ending and the breaker's Judge do. If the
// caller has left, or is about to, the attempt counts only if it was abandoned late.
func (c *libraryClient) judgeUntimed(a *Attempt, e *model.AttemptResult, took time.Duration) {
	now, left, record := c.now(), c.timeLeft(a), &c.records[a.Endpoint]
	cancelled := e.CallerLeft && left > 0
	e.CallerLeft = e.CallerLeft || attempts.WithinMargin(left, left+took)
	if !e.CallerLeft {
		return
	}
	limit := a.state.admission.limit
	limit.Cancelled = cancelled || a.inbound
	e.AbandonedLate = record.AbandonedLate(now, took, c.eps[a.Endpoint].Advice().SlowFrom, limit)
	if e.AbandonedLate && limit.Cancelled && record.DuplicateCancel(now) {
		e.AbandonedLate = false
	}
}
