// Package quotaqueue implements the blocking wait queue of a quota. It wraps a client.Member with
// the lock that calls share with the cluster's driver, and wakes calls when they are admitted.
package quotaqueue

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/owners"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Cluster is a member that shares quotas with its peers.
type Cluster interface {
	coord.Member
	// HoldQuota returns this process's state for a quota, which create makes unless another user in
	// the process already holds it. It returns nil if the quota cannot be shared; the caller then
	// has the whole limit. Call done when the quota is no longer used. Further calls of done do
	// nothing.
	HoldQuota(name string, create func() limits.Quota) (q limits.Quota, done func())
}

// Quota is this process's state for a quota, shared by its calls and the cluster's driver. It is
// safe for concurrent use.
type Quota struct {
	name       string
	onUrgent   atomic.Pointer[func()]
	enforced   atomic.Bool
	configured atomic.Pointer[limits.Limit] // the configured limit

	mu     sync.Mutex
	owners owners.List[*claim]
	member *client.Member
	queue  []waiter // in the order of their IDs
	timer  *time.Timer
	armed  bool
}

// waiter is a queued call.
type waiter struct {
	id   client.WaitID
	done chan bool // see Turn.Rejected
}

// New returns a Quota that is standalone until SetMembership adds other members.
func New(now time.Duration, name string, c client.Config) *Quota {
	q := &Quota{name: name, member: client.NewMember(now, c)}
	q.configured.Store(&c.Limit)
	return q
}

// Name returns the quota's name.
func (q *Quota) Name() string { return q.name }

// Limit returns the configured limit. The zero Limit means that it is learned.
func (q *Quota) Limit() limits.Limit { return *q.configured.Load() }

// IsConcurrency reports whether the limit is a concurrency limit, so that calls must be returned
// when they end.
func (q *Quota) IsConcurrency() bool { return q.configured.Load().Held() }

// Enforce records that a limiter outside shadow mode uses the quota.
func (q *Quota) Enforce() { q.enforced.Store(true) }

// Enforced reports whether Enforce has been called, so that waits and rejections may be real.
func (q *Quota) Enforced() bool { return q.enforced.Load() }

// Turn is a call's position in the queue. The zero Turn is that of a call that was admitted at once.
type Turn struct {
	ID client.WaitID

	// Rejected is closed when the call is admitted. It receives true if the call is rejected after
	// all, which needs Request.MayAsk or Request.Reported.
	Rejected <-chan bool
	MaxWait  time.Duration // after which the caller should stop waiting
}

// Take requests admission for a call. If ok is false, the call is rejected. A caller that stops
// waiting for its turn must call Return.
func (q *Quota) Take(now time.Duration, r client.Request) (t Turn, ok bool) {
	q.mu.Lock()
	t.ID, ok = q.member.Take(now, r)
	if t.ID != 0 {
		done := make(chan bool, 1)
		q.queue = append(q.queue, waiter{t.ID, done})
		t.Rejected = done
		t.MaxWait = q.member.MaxWait(&r)
		if !q.armed || t.MaxWait != r.MaxWait { // A call that asks must not wait for the timer.
			q.serve(now)
		}
	}
	q.unlock()
	return t, ok
}

// Return gives back a call's position in the queue or, if it was admitted, its expected cost. id is 0
// if it was never queued.
func (q *Quota) Return(now time.Duration, id client.WaitID, cost float64) {
	q.mu.Lock()
	defer q.unlock()
	q.giveBack(now, id, cost)
}

// Abandon is Return for a call that stops waiting, and may just have been rejected.
func (q *Quota) Abandon(now time.Duration, t Turn, cost float64) {
	q.mu.Lock()
	defer q.unlock()
	if rejected := len(t.Rejected) > 0; !rejected {
		q.giveBack(now, t.ID, cost)
	}
}

// giveBack implements Return. The caller holds the lock.
func (q *Quota) giveBack(now time.Duration, id client.WaitID, cost float64) {
	queued := id != 0 && q.member.Leave(id)
	if queued {
		q.remove(id)
	} else {
		q.member.Return(now, cost)
	}
	q.serve(now)
}

// remove removes a queued call, and returns its channel. The caller holds the lock.
func (q *Quota) remove(id client.WaitID) chan<- bool {
	at, _ := slices.BinarySearchFunc(q.queue, id, func(w waiter, id client.WaitID) int { return cmp.Compare(w.id, id) })
	done := q.queue[at].done
	if at > 0 {
		q.queue = slices.Delete(q.queue, at, at+1)
		return done
	}
	q.queue[0] = waiter{}
	q.queue = q.queue[1:]
	return done
}

// Settle replaces a call's expected cost with its actual cost.
func (q *Quota) Settle(now time.Duration, expected, actual float64) {
	q.mu.Lock()
	defer q.unlock()
	q.member.Settle(now, expected, actual)
	q.serve(now)
}

// RecordResponse records the provider's response to a call with the given cost. It reports whether
// the call counts as rejected for this quota, in which case it must not be settled. first says that
// it is the call's first response.
func (q *Quota) RecordResponse(now time.Duration, cost float64, s limits.Status, first bool) (refused bool) {
	q.mu.Lock()
	defer q.unlock()
	if first {
		q.member.EndCall(cost)
	}
	refused = q.member.RecordResponse(now, cost, s)
	q.serve(now)
	return refused
}

// Heard is RecordResponse for a call of which nothing else is known.
func (q *Quota) Heard(now time.Duration, s limits.Status) {
	q.mu.Lock()
	defer q.unlock()
	q.member.EndUnknownCall()
	q.member.RecordResponse(now, 1, s)
	q.serve(now)
}

// RecordNoResponse records that a call has ended without a response that concerns this quota.
func (q *Quota) RecordNoResponse(now time.Duration, cost float64) {
	q.mu.Lock()
	defer q.unlock()
	q.member.RecordNoResponse(now, cost)
	q.serve(now)
}

// Delay returns how long a queued call will wait if nothing changes.
func (q *Quota) Delay(now time.Duration, id client.WaitID) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.member.Delay(now, id)
}

// Until returns how long a call with the given cost would have to wait if it arrived now.
func (q *Quota) Until(now time.Duration, cost float64) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.member.Until(now, cost)
}

// TooExpensive reports whether the provider would never accept a call with the given cost.
func (q *Quota) TooExpensive(cost float64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.member.TooExpensive(cost)
}

// Explain returns the process's view of the quota.
func (q *Quota) Explain(now time.Duration) limits.State {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.member.Explain(now)
	s.Name = q.name
	return s
}

// serve wakes the queued calls that are admitted or rejected, and schedules the next check. The caller holds
// the lock.
func (q *Quota) serve(now time.Duration) {
	for len(q.queue) > 0 {
		id, wait := q.member.Next(now)
		if id != 0 {
			close(q.remove(id))
			continue
		}
		id = q.member.NextRejected(now)
		if id == 0 {
			q.schedule(wait)
			return
		}
		q.remove(id) <- true
	}
	q.queue = nil
}

func (q *Quota) schedule(wait time.Duration) {
	q.armed = true
	if q.timer != nil {
		q.timer.Reset(wait)
		return
	}
	q.timer = time.AfterFunc(wait, func() {
		q.mu.Lock()
		defer q.unlock()
		q.armed = false
		q.serve(clock.Now())
	})
}

// unlock releases the lock, and notifies the driver if a call needs an allocation from the
// aggregators.
func (q *Quota) unlock() {
	urgent := q.member.NeedsUrgentReport()
	q.mu.Unlock()
	if !urgent {
		return
	}
	if f := q.onUrgent.Load(); f != nil {
		(*f)()
	}
}

// The methods below are for the cluster's driver.

// OnUrgent sets the function that is called when a call needs an allocation from the aggregators.
// The driver then gets the report from Urgent. The function must not block, and may be called
// repeatedly until then.
func (q *Quota) OnUrgent(f func()) { q.onUrgent.Store(&f) }

// SetMembership sets the quota's aggregators and the numbers of live members, including this one,
// and of missing members.
func (q *Quota) SetMembership(now time.Duration, live, missing int, aggregators []string) {
	q.mu.Lock()
	defer q.unlock()
	q.member.SetMembership(now, live, missing, aggregators)
	q.serve(now)
}

// Apply records an aggregator's allocation.
func (q *Quota) Apply(now time.Duration, by string, a quota.Allocation) {
	q.mu.Lock()
	defer q.unlock()
	q.member.Apply(now, by, a)
	q.serve(now)
}

// Tick must be called once per tick. It returns false if there is nothing to report.
func (q *Quota) Tick(now time.Duration) (quota.Report, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.member.Tick(now)
}

// Urgent returns a report to which the aggregators respond at once. It returns false if no call
// needs one any longer.
func (q *Quota) Urgent(now time.Duration) (quota.Report, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.member.NeedsUrgentReport() {
		return quota.Report{}, false
	}
	return q.member.Urgent(now), true
}
