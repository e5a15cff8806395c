package quotaqueue

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Owner holds the settings that one limiter asks of its Quota.
type Owner struct {
	quota *Quota
	safe  bool
	limit limits.Limit // guarded by Quota.mu
	unset bool         // it has neither set nor inherited a limit; guarded likewise
}

// AddOwner registers the settings of a limiter until Owner.Close.
func (q *Quota) AddOwner(now time.Duration, limit limits.Limit, safe bool) *Owner {
	o := &Owner{quota: q, safe: safe, limit: limit, unset: !limit.Known()}
	q.mu.Lock()
	defer q.unlock()
	q.owners.Add(o)
	q.derive(now, nil)
	return o
}

// SetLimit replaces the owner's limit, and gives it precedence over those of all other owners.
// After Close it has an effect only if the quota has no open owner.
func (o *Owner) SetLimit(now time.Duration, limit limits.Limit) {
	q := o.quota
	q.mu.Lock()
	defer q.unlock()
	o.limit = limit
	o.unset = false
	q.owners.Promote(o)
	q.derive(now, o)
}

// Close withdraws the owner's settings. Closing twice does nothing.
func (o *Owner) Close(now time.Duration) {
	q := o.quota
	q.mu.Lock()
	defer q.unlock()
	q.owners.Remove(o)
	q.derive(now, nil)
}

// derive computes the quota's settings from its open owners. Safe follows the oldest one, and so
// does the limit unless one of them has called SetLimit. setter is the owner that is calling
// SetLimit now, or nil. The caller holds the lock.
func (q *Quota) derive(now time.Duration, setter *Owner) {
	every := func(*Owner) bool { return true }
	if oldest, ok := q.owners.Oldest(every); ok {
		q.member.SetSafe(oldest.safe)
	}
	deciding, ok := q.owners.Deciding(every)
	if !ok {
		deciding = setter // Closed limiters still admit calls.
	}
	if deciding == nil {
		return
	}
	if deciding.unset { // A replacement must not lift a limit by omission.
		deciding.limit = q.Limit()
		deciding.unset = false
	}
	if deciding != setter && deciding.limit == q.Limit() {
		return // Setting the zero Limit again would discard the learned one.
	}
	q.member.SetLimit(now, deciding.limit)
	q.configured.Store(new(deciding.limit))
	q.serve(now)
}
