package waitqueue_test

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

func newQueue() *waitqueue.Queue {
	return waitqueue.New(waitqueue.Config{MaxCalls: 1000, MaxOutage: time.Hour, ProbeInterval: waitqueue.DefaultProbeInterval}, nil)
}

func TestHowAWaitEnds(t *testing.T) {
	for _, tc := range []struct {
		name           string
		pause, backoff time.Duration
		act            func(*waitqueue.Queue, context.CancelFunc) // after a second
		want           waitqueue.Outcome
		after          time.Duration
	}{
		{name: "its backoff ends", backoff: 700 * time.Millisecond, want: waitqueue.Probe, after: 700 * time.Millisecond},
		{name: "its pause ends", pause: 2 * time.Second, want: waitqueue.Probe, after: 2 * time.Second},
		{name: "its pause is too long", pause: time.Minute, want: waitqueue.Expired},
		{name: "its time is over", backoff: time.Hour, want: waitqueue.Expired, after: 5 * time.Second},
		{"it is cancelled", 0, time.Hour, func(_ *waitqueue.Queue, cancel context.CancelFunc) { cancel() }, waitqueue.Cancelled, time.Second},
		{"the queue is closed", 2 * time.Second, 0, func(q *waitqueue.Queue, _ context.CancelFunc) { q.Close() }, waitqueue.Cancelled, time.Second},
		{"the queue is flushed", 0, time.Hour, func(q *waitqueue.Queue, _ context.CancelFunc) { q.Flush() }, waitqueue.Released, time.Second},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				q, now := newQueue(), clock.Now()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if tc.act != nil {
					time.AfterFunc(time.Second, func() { tc.act(q, cancel) })
				}
				request := waitqueue.Request{Reason: waitqueue.Unavailable, NotBefore: now + tc.pause, ProbeAt: now + tc.backoff, Until: now + 5*time.Second}
				got := q.Wait(ctx, nil, new(waitqueue.Call), request, true, func() {})
				if took := (clock.Now() - now).Round(time.Millisecond); got != tc.want || took != tc.after || q.Len() != 0 {
					t.Errorf("outcome %d after %v with %d calls left, want %d after %v", got, took, q.Len(), tc.want, tc.after)
				}
			})
		})
	}
}

// TestConcurrentUse has calls join, leave and be released at the same time, for the race detector.
func TestConcurrentUse(t *testing.T) {
	q := newQueue()
	var all sync.WaitGroup
	var left atomic.Int64
	for i := range 200 {
		all.Go(func() {
			defer left.Add(1)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if i%2 == 0 {
				go cancel()
			}
			c := new(waitqueue.Call)
			if q.Wait(ctx, nil, c, waitqueue.Request{Reason: waitqueue.Limited, Until: clock.Now() + time.Hour}, true, func() {}).Proceeds() {
				q.Succeeded(c, waitqueue.Success{})
			} else if i%2 == 1 {
				t.Error("a call has left the queue whose caller still waits")
			}
		})
	}
	for left.Load() < 200 {
		q.Succeeded(nil, waitqueue.Success{})
		runtime.Gosched()
	}
	all.Wait()
}
