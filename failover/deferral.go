package failover

import (
	"slices"

	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// This file holds a group's part of deferred retries. Package retry carries out the deferral.

// defersRetries reports whether a retry that the cluster withholds may be deferred. That happens
// outside the wait queue, so it is off if the program has restricted waiting.
func (c *Config) defersRetries() bool {
	return (c.Await == 0 || c.Queue.MaxWait > 0) && c.Queue.MaxCalls == 0 && c.maxWait() >= waitqueue.DefaultMaxOutage
}

// recoveryWatch is the retry.Route.AwaitRecovery of a call that does not use the wait queue.
type recoveryWatch struct {
	group    *Group
	table    *endpointTable // the endpoints that the call knows
	outdated bool           // they have changed during the deferral
}

// KeepWaiting reports whether the group is unchanged, and no endpoint would admit a retry yet.
func (w *recoveryWatch) KeepWaiting() bool {
	w.outdated = w.group.table.Load() != w.table
	return !w.outdated && !w.group.closed.Load() && !slices.ContainsFunc(w.table.targets, (*target).admitsRetry)
}
