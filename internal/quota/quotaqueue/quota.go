// Package quotaqueue lets the calls of a process wait for their turn in a quota. It is the shell around a client.Member: it has the lock
// that calls and the cluster's driver share, and wakes calls that may go.
package quotaqueue

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Cluster is a upstream.Cluster whose members share what vendors allow them together.
type Cluster interface {
	upstream.Cluster
	// HoldQuota returns what this process has for a quota: what create makes, or what another user in the process has made
	// before. It returns nil if the quota cannot take part; callers then have the whole limit. They call done when they do not
	// use the quota any more; further calls of done do nothing.
	HoldQuota(name string, create func() limits.Quota) (q limits.Quota, done func())
}

// Quota is this process's part in a quota. Its calls share it with the cluster's driver. It is safe for concurrent use.
type Quota struct {
	name string
	asks atomic.Pointer[func()]
	set  atomic.Pointer[limits.Limit] // by the user

	mu     sync.Mutex
	member *client.Member
	line   []place // in the order of their turns
	timer  *time.Timer
	armed  bool
}

// place is that of a call in line.
type place struct {
	turn  client.Turn
	ready chan struct{} // closed when the call may go
}

// New returns the part of a process that is alone, until Meet names others.
func New(now time.Duration, name string, c client.Config) *Quota {
	q := &Quota{name: name, member: client.NewMember(now, c)}
	q.set.Store(&c.Limit)
	return q
}

// Name returns the quota's name.
func (q *Quota) Name() string { return q.name }

// Limit returns the limit that the user has set; the zero Limit is one that is learned.
func (q *Quota) Limit() limits.Limit { return *q.set.Load() }

// Held reports whether the limit is one on calls at the same time, so that calls have to be returned when they end.
func (q *Quota) Held() bool { return q.set.Load().Held() }

// Take asks for a call that is expected to cost so much, for a caller that can wait for so long at most. If ok is false it may not
// go. Otherwise it may go at once if turn is 0, and else when ready is closed. A caller that does not want to wait any longer
// calls Return.
func (q *Quota) Take(now time.Duration, cost float64, patience time.Duration) (turn client.Turn, ready <-chan struct{}, ok bool) {
	q.mu.Lock()
	turn, ok = q.member.Take(now, cost, patience)
	if turn != 0 {
		c := make(chan struct{})
		q.line, ready = append(q.line, place{turn, c}), c
		if !q.armed {
			q.serve(now)
		}
	}
	q.unlock()
	return turn, ready, ok
}

// Try reports whether a call may go now, and takes what it costs. If it may not, nothing is counted.
func (q *Quota) Try(now time.Duration, cost float64) bool {
	q.mu.Lock()
	defer q.unlock()
	return q.member.Try(now, cost)
}

// Return gives back what a call has got: its place in line, or what it was expected to cost. It reports whether the call was still
// in line.
func (q *Quota) Return(now time.Duration, turn client.Turn, cost float64) (waited bool) {
	q.mu.Lock()
	defer q.unlock()
	if turn != 0 && q.member.Leave(turn) {
		at, _ := slices.BinarySearchFunc(q.line, turn, func(p place, t client.Turn) int { return int(p.turn) - int(t) })
		q.line = slices.Delete(q.line, at, at+1)
		waited = true
	} else {
		q.member.Settle(now, cost, 0)
	}
	q.serve(now)
	return waited
}

// Settle corrects what a call has cost.
func (q *Quota) Settle(now time.Duration, expected, actual float64) {
	q.mu.Lock()
	defer q.unlock()
	q.member.Settle(now, expected, actual)
	q.serve(now)
}

// Heard takes in what the vendor said with the answer to a call that has cost so much. It reports whether the call counts as refused
// for this quota; then do not settle it.
func (q *Quota) Heard(now time.Duration, cost float64, s limits.Status) (refused bool) {
	q.mu.Lock()
	defer q.unlock()
	refused = q.member.Heard(now, cost, s)
	q.serve(now)
	return refused
}

// SetLimit replaces the limit.
func (q *Quota) SetLimit(now time.Duration, l limits.Limit) {
	q.mu.Lock()
	defer q.unlock()
	q.member.SetLimit(now, l)
	q.set.Store(&l)
	q.serve(now)
}

// Delay returns how long a call in line will wait if nothing changes.
func (q *Quota) Delay(now time.Duration, turn client.Turn) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.member.Delay(now, turn)
}

// Until returns how long a call that costs so much would have to wait if it came now.
func (q *Quota) Until(now time.Duration, cost float64) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.member.Until(now, cost)
}

// TooDear reports whether the vendor would never accept a call that costs so much.
func (q *Quota) TooDear(cost float64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.member.TooDear(cost)
}

// Explain returns what the process knows of the quota.
func (q *Quota) Explain(now time.Duration) limits.State {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.member.Explain(now)
	s.Name = q.name
	return s
}

// serve lets those in line go whose turn it is, and plans to look again. The caller holds the lock.
func (q *Quota) serve(now time.Duration) {
	for len(q.line) > 0 {
		turn, wait := q.member.Next(now)
		if turn == 0 {
			q.plan(wait)
			return
		}
		close(q.line[0].ready) // calls go in the order of their turns
		q.line[0] = place{}
		q.line = q.line[1:]
	}
	q.line = nil
}

func (q *Quota) plan(wait time.Duration) {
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

// unlock releases the lock, and tells the driver if a call needs an answer of the stewards.
func (q *Quota) unlock() {
	asks := q.member.Asks()
	q.mu.Unlock()
	if !asks {
		return
	}
	if f := q.asks.Load(); f != nil {
		(*f)()
	}
}

// The methods below are for the cluster's driver.

// AskWith sets the function that is called when a call needs an answer of the stewards. Then ask Urgent for the report. The
// function must not block, and may be called again until then.
func (q *Quota) AskWith(f func()) { q.asks.Store(&f) }

// Meet tells who the quota's stewards are, how many members live, this one included, and how many are missing that did not leave.
func (q *Quota) Meet(now time.Duration, live, missing int, stewards []string) {
	q.mu.Lock()
	defer q.unlock()
	q.member.Meet(now, live, missing, stewards)
	q.serve(now)
}

// Told takes in what a steward has answered.
func (q *Quota) Told(now time.Duration, by string, a quota.Answer) {
	q.mu.Lock()
	defer q.unlock()
	q.member.Told(now, by, a)
	q.serve(now)
}

// Tick is to be called once a tick. It returns false if there is nothing to report.
func (q *Quota) Tick(now time.Duration) (quota.Report, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.member.Tick(now)
}

// Urgent returns a report that the stewards answer at once. It returns false if no call needs one any more.
func (q *Quota) Urgent(now time.Duration) (quota.Report, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.member.Asks() {
		return quota.Report{}, false
	}
	return q.member.Urgent(now), true
}
