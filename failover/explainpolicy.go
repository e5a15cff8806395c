package failover

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/call"
)

// explainPolicy returns Explanation.Policy.
func (c *snapshot) explainPolicy() string {
	var l call.Limits
	l.Resolve(&c.calls.Settings, attempts.Of(context.Background()), c.calls.Budget.Budget)
	count, timeout := fmt.Sprintf("%d by default", l.Attempts), "no AttemptTimeout"
	if c.Retry.MaxAttempts != 0 {
		count = fmt.Sprintf("at most %d (MaxAttempts)", l.Attempts)
	} else if l.Full {
		count += ", plus probes while a call waits"
	}
	if l.Timeout > 0 {
		timeout = "a timeout of " + clock.Format(l.Timeout) + " each"
	}
	outage := c.queueLimits().MaxOutage
	full := fmt.Sprintf("through %s of an outage, and %s in all", clock.Format(outage), clock.Format(l.Wait))
	waiting := [...]string{
		call.ByDefault: full + " (the default)",
		call.ByMaxWait: full + " (Queue.MaxWait)",
		call.BySchedule: fmt.Sprintf("through %s of an outage, or %s of a hang: the retry schedule, because of %s; set Queue.MaxWait for the full wait",
			clock.Format(min(l.Wait, outage)), clock.Format(min(l.Wait+l.HangWait, outage)), strings.Join(c.scheduleSettings(), ", ")),
		call.ByAwait:   fmt.Sprintf("up to %s, only for an unreachable server (Await); set Queue.MaxWait for other outages", clock.Format(l.Await)),
		call.TurnedOff: "off (a negative Queue.MaxWait or Await, or Shadow without a Cluster)",
	}[c.calls.Basis(0)]
	if l.SlotWait > l.Wait {
		waiting += "; for a slot: " + explainSlotWait(&l)
	}
	if l.UntilClientDeadline && l.Queue {
		waiting += "; in an outage, not limited to two fifths of a client's timeout (Queue.UntilClientDeadline), but at a busy service it is"
	}
	least := ""
	if l.Backoff.Min > 0 {
		least = "at least " + clock.Format(l.Backoff.Min) + "; "
	}
	policy := fmt.Sprintf("attempts: %s, with %s\ndelays: %sup to %s at first, doubling to %s\nwaiting: %s", count, timeout, least,
		clock.Format(l.Backoff.Longest(1, 0)), clock.Format(l.Backoff.Longest(l.Attempts-1, 0)), waiting)
	if c.ActivePassive != nil {
		policy += "\nswitching: " + c.ActivePassive.explainDirection()
	}
	return policy
}

// explainDirection says whether the group returns to an entry that it has left, and which setting
// has decided that.
func (p ActivePassive) explainDirection() string {
	switch {
	case p.TwoWay:
		return "two-way (TwoWay)"
	case p.OneWay:
		return "one-way (OneWay)"
	case p.withDefaults().TwoWay:
		return "two-way (FailbackAfter); set OneWay if an endpoint that was left can become stale"
	}
	return "one-way (the default); set TwoWay if an endpoint that was left cannot become stale"
}

// explainSlotWait says how long an unsent call may wait at the concurrency limit of a responsive endpoint.
func explainSlotWait(l *call.Limits) string {
	byDefault := ", or " + clock.Format(call.DefaultMaxWait) + " without a deadline"
	switch {
	case l.Timeout <= 0 && !l.Full:
		return "until shortly before the deadline" + byDefault
	case l.Timeout <= 0:
		return "until the deadline" + byDefault
	case l.SlotWait > call.DefaultMaxWait:
		return "up to " + clock.Format(l.SlotWait) + byDefault
	}
	return "up to " + clock.Format(l.SlotWait)
}

// logShortWait says that a setting has ended the full wait, unless that was so before, which is nil for a
// new group.
func (g *Group) logShortWait(before *snapshot) {
	c := g.current()
	logger := g.logger()
	if logger == nil || c.calls.Basis(0) != call.BySchedule {
		return
	}
	if before != nil && before.calls.Basis(0) == call.BySchedule {
		return
	}
	logger.LogAttrs(context.Background(), slog.LevelInfo,
		"failover: a setting shortens the wait in an outage to the retry schedule; set Queue.MaxWait (queue.max_wait) to keep the full wait",
		slog.String("service", g.service), slog.String("settings", strings.Join(c.scheduleSettings(), ", ")))
}

// scheduleSettings names the settings because of which calls wait only as long as their retry schedule.
func (c *snapshot) scheduleSettings() (names []string) {
	for name, set := range map[string]bool{
		"Retry.MaxAttempts": c.Retry.MaxAttempts != 0, "Retry.BaseDelay": c.Retry.BaseDelay != 0, "Retry.MaxDelay": c.Retry.MaxDelay != 0,
		"Budget": c.calls.OwnBudget, "Breaker (which rejects at once while open)": c.calls.OwnBreaker,
	} {
		if set {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
