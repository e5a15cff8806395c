package failover

import (
	"context"
	"fmt"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// explainPolicy returns Explanation.Policy.
func (c *snapshot) explainPolicy() string {
	var l call.Limits
	l.Resolve(&c.calls.Settings, attempts.Of(context.Background()), c.calls.Budget.Budget)
	count, timeout := fmt.Sprintf("%d by default", l.Attempts), "no AttemptTimeout"
	if c.Retry.MaxAttempts != 0 {
		count = fmt.Sprintf("at most %d (MaxAttempts)", l.Attempts)
	} else if l.Queue {
		count += ", plus probes while a call waits"
	}
	if l.Timeout > 0 {
		timeout = "a timeout of " + inspect.FormatDuration(l.Timeout) + " each"
	}
	waiting := "off (a negative Queue.MaxWait or Await, or Shadow without a Cluster)"
	if l.Queue {
		waiting = fmt.Sprintf("through %s of an outage, and %s in all", inspect.FormatDuration(l.MaxOutage), inspect.FormatDuration(l.Wait))
	}
	if l.MaxSharedOutage > 0 && upstream.Present(c.Cluster) {
		waiting += "; with a deadline, through " + inspect.FormatDuration(l.MaxSharedOutage) + " of an outage that the cluster shares"
	}
	if l.Await > 0 {
		waiting += "; for an unreachable server: " + inspect.FormatDuration(l.Await) + " (Await)"
	}
	if l.SlotWait > l.Wait {
		waiting += "; for a slot: " + explainSlotWait(&l)
	}
	if l.UntilClientDeadline && l.Queue {
		waiting += "; in an outage, not limited to two fifths of a client's timeout (Queue.UntilClientDeadline), but at a busy service it is"
	}
	least := ""
	if l.Backoff.Min > 0 {
		least = "at least " + inspect.FormatDuration(l.Backoff.Min) + "; "
	}
	policy := fmt.Sprintf("attempts: %s, with %s\ndelays: %sup to %s at first, doubling to %s\nwaiting: %s", count, timeout, least,
		inspect.FormatDuration(l.Backoff.Longest(1, 0)), inspect.FormatDuration(l.Backoff.Longest(l.Attempts-1, 0)), waiting)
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
	byDefault := ", or " + inspect.FormatDuration(call.DefaultMaxWait) + " without a deadline"
	if l.Timeout <= 0 {
		return "until the deadline" + byDefault
	}
	return "up to " + inspect.FormatDuration(l.SlotWait) + byDefault
}
