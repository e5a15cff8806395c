package quotaqueue

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// maxOrderedClaims is the number of claims up to which their order is exact. Beyond it, a new owner joins
// any equal claim, and so takes that claim's place in the order.
const maxOrderedClaims = 64

// claim holds the settings that limiters ask of a Quota. A program may open a limiter in every request
// and never close it, so successive owners with equal settings share one claim. Quota.mu guards it.
type claim struct {
	claimSettings
	owners int
}

type claimSettings struct {
	safe  bool
	limit limits.Limit
	unset bool // it has neither set nor inherited a limit
}

// Owner is the registration of one limiter at its Quota. Quota.mu guards its claims.
type Owner struct {
	quota   *Quota
	initial *claim // nil after Close
	set     *claim // from SetLimit; nil until then
}

// AddOwner registers the settings of a limiter until Owner.Close.
func (q *Quota) AddOwner(now time.Duration, limit limits.Limit, safe bool) *Owner {
	q.mu.Lock()
	defer q.unlock()
	c := q.claimFor(claimSettings{safe: safe, limit: limit, unset: !limit.Known()})
	c.owners++
	q.derive(now, nil)
	return &Owner{quota: q, initial: c}
}

// claimFor returns the claim of a new owner. The caller holds the lock.
func (q *Quota) claimFor(s claimSettings) *claim {
	var equal, newest *claim
	n := 0
	for c := range q.owners.All() {
		if c.owners == 0 {
			continue // It comes from SetLimit, and belongs to one owner.
		}
		n++
		newest = c
		if c.claimSettings == s {
			equal = c
		}
	}
	// Each owner without a limit inherits the one that is in force when its own turn comes.
	interchangeable := equal == newest && !s.unset
	if equal != nil && (interchangeable || n >= maxOrderedClaims) {
		return equal
	}
	c := &claim{claimSettings: s}
	q.owners.Add(c)
	return c
}

// SetLimit replaces the owner's limit, and gives it precedence over those of all other owners.
// After Close it has an effect only if the quota has no open owner.
func (o *Owner) SetLimit(now time.Duration, limit limits.Limit) {
	q := o.quota
	q.mu.Lock()
	defer q.unlock()
	q.owners.Remove(o.set)
	o.set = &claim{claimSettings: claimSettings{limit: limit}}
	if o.initial != nil {
		q.owners.Add(o.set) // The initial claim is older, and still decides Safe.
		q.owners.Promote(o.set)
	}
	q.derive(now, o.set)
}

// Close withdraws the owner's settings. Closing twice does nothing.
func (o *Owner) Close(now time.Duration) {
	q := o.quota
	q.mu.Lock()
	defer q.unlock()
	if o.initial == nil {
		return
	}
	o.initial.owners--
	if o.initial.owners == 0 {
		q.owners.Remove(o.initial)
	}
	o.initial = nil
	q.owners.Remove(o.set)
	q.derive(now, nil)
}

// derive computes the quota's settings from the claims of its open owners. Safe follows the oldest
// one, and so does the limit unless one of them has called SetLimit. setter is the claim that SetLimit
// is making now, or nil. The caller holds the lock.
func (q *Quota) derive(now time.Duration, setter *claim) {
	every := func(*claim) bool { return true }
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
