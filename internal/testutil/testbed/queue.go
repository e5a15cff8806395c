package testbed

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// An OutageKind determines what happens to requests during an Outage.
type OutageKind int

// The kinds of outage.
const (
	Stall  OutageKind = iota // requests stay in the queue and are processed afterwards
	Refuse                   // queued and new requests fail immediately
	Drop                     // queued and new requests never get a response
)

// An Outage is a period in which a Queue does no work. The zero value is no outage.
type Outage struct {
	Kind     OutageKind
	From, To time.Duration // since Queue.Start
	WarmUp   time.Duration // after To, the capacity rises linearly from 30 % over this period
}

// coldFraction is the fraction of the capacity that is available at the start of the warm-up.
const coldFraction = 0.3

func (o Outage) covers(t time.Duration) bool { return t >= o.From && t < o.To }

// CapacityFraction returns the fraction of the capacity that is available at t.
func (o Outage) CapacityFraction(t time.Duration) float64 {
	switch {
	case o.covers(t):
		return 0
	case o.From == o.To || t < o.From || t >= o.To+o.WarmUp:
		return 1
	}
	return coldFraction + (1-coldFraction)*float64(t-o.To)/float64(o.WarmUp)
}

// A Queue models a server with bounded capacity: one worker behind an unbounded FIFO queue. Like
// many real servers it ignores cancellation, so a request that has timed out costs as much as any
// other. Set the exported fields before the first request; the methods are safe for concurrent use.
type Queue struct {
	Capacity float64   // requests per second
	Start    time.Time // origin of all times
	Outage   Outage

	mu        sync.Mutex
	idleAt    time.Duration // when the queue will be empty
	arrived   []time.Duration
	completed []time.Duration
}

var errDown = errors.New("the server is down")

// Handle is a Handler. It returns when the response is due or the client has given up.
func (q *Queue) Handle(ctx context.Context, _ string) error {
	due, ok := q.enqueue(time.Since(q.Start))
	if !ok && q.Outage.Kind == Drop {
		<-ctx.Done()
		return ctx.Err()
	}
	if err := Sleep(ctx, time.Until(q.Start.Add(due))); err != nil {
		return err
	}
	if !ok {
		return errDown
	}
	return nil
}

// enqueue adds a request. It returns when the request will end, and whether it will succeed.
func (q *Queue) enqueue(now time.Duration) (due time.Duration, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.arrived = append(q.arrived, now)
	o := q.Outage
	if o.Kind != Stall && o.covers(now) {
		return now, false
	}
	begin := max(now, q.idleAt)
	if o.covers(begin) {
		begin = o.To
	}
	due = begin + time.Duration(float64(time.Second)/(q.Capacity*o.CapacityFraction(begin)))
	switch {
	case o.Kind == Stall && begin < o.From && due > o.From:
		due += o.To - o.From
	case o.Kind != Stall && now < o.From && due > o.From && o.To > o.From:
		q.idleAt = o.From // The outage begins while the request is queued.
		return o.From, false
	}
	q.idleAt = due
	q.completed = append(q.completed, due)
	return due, true
}

// Times returns when requests arrived, and when the successful ones completed or will complete.
// Both lists are sorted.
func (q *Queue) Times() (arrived, completed []time.Duration) {
	q.mu.Lock()
	arrived, completed = slices.Clone(q.arrived), slices.Clone(q.completed)
	q.mu.Unlock()
	slices.Sort(arrived)
	return arrived, completed
}
