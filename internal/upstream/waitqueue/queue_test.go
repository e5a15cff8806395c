package waitqueue_test

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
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
		{name: "its time is over after a pause", pause: time.Second, backoff: time.Hour, want: waitqueue.Expired, after: 5 * time.Second},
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
				request := waitqueue.Request{Reason: inspect.WaitUnavailable, NotBefore: now + tc.pause, ProbeAt: now + tc.backoff, Until: now + 5*time.Second}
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
			if q.Wait(ctx, nil, c, waitqueue.Request{Reason: inspect.WaitConcurrencyLimit, Until: clock.Now() + time.Hour}, true, func() {}).Proceeds() {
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

// enqueue lets a call wait for a minute without probing, and returns once it is in the queue.
func enqueue(t *testing.T, q *waitqueue.Queue, r waitqueue.Request) *waitqueue.Call {
	c := new(waitqueue.Call)
	r.Until, r.ProbeAt = clock.Now()+time.Minute, clock.Now()+time.Hour
	go q.Wait(t.Context(), nil, c, r, true, func() {})
	synctest.Wait()
	return c
}

func TestReleasedCallsReserveTheirSlots(t *testing.T) {
	for _, tc := range []struct {
		name          string
		request       waitqueue.Request
		waiting, each int // Ahead counts this much for a waiting call, and for a released one.
	}{
		{"at the concurrency limit", waitqueue.Request{Reason: inspect.WaitConcurrencyLimit}, 1, 1},
		{"without a timeout", waitqueue.Request{Reason: inspect.WaitConcurrencyLimit, NewestFirst: true}, 0, 0},
		{"in an outage", waitqueue.Request{Reason: inspect.WaitUnavailable}, 1, 0},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			q := newQueue()
			older, newer := enqueue(t, q, tc.request), enqueue(t, q, tc.request)
			check := func(when string, ahead, aheadOfNewer int, busy bool) {
				t.Helper()
				synctest.Wait()
				if q.Ahead() != ahead || q.AheadOf(newer) != aheadOfNewer || q.AheadOf(older) != 0 || q.Busy() != busy {
					t.Errorf("%s, %s: got %d, %d, %v; want %d, %d, %v", tc.name, when, q.Ahead(), q.AheadOf(newer), q.Busy(), ahead, aheadOfNewer, busy)
				}
			}
			check("while both wait", 2*tc.waiting, 0, true)
			q.Flush()
			check("after their release", 2*tc.each, tc.each, tc.each > 0)
			q.Settle(older)
			check("after one has begun", tc.each, 0, tc.each > 0)
			q.Done(older)
			q.Done(newer)
			check("after both have ended", 0, 0, false)
		})
	}
}

func TestQueuesShareMaxCalls(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var total atomic.Int32
		config := waitqueue.Config{MaxCalls: 3, MaxOutage: time.Hour, ProbeInterval: time.Second}
		a, b := waitqueue.New(config, &total), waitqueue.New(config, &total)
		for _, step := range []struct {
			name   string
			before func()
			queue  *waitqueue.Queue // Two calls try to join it.
			want   int
		}{
			{"there is room", func() {}, a, 2},
			{"the other queue counts", func() {}, b, 1},
			{"the limit is raised", func() { config.MaxCalls = 4; b.SetConfig(config) }, b, 2},
			{"a closed queue takes no call", a.Close, a, 0},
			{"its places are free", func() {}, b, 4},
		} {
			step.before()
			for range 2 {
				enqueue(t, step.queue, waitqueue.Request{Reason: inspect.WaitThrottled})
			}
			if got := step.queue.Len(); got != step.want {
				t.Errorf("%s: %d calls wait, want %d", step.name, got, step.want)
			}
		}
	})
}

func TestQueueReportsAnOutage(t *testing.T) {
	for _, tc := range []struct {
		name        string
		event       func(*waitqueue.Queue)
		holds, down bool
		waiting     int
	}{
		{"it goes on", func(*waitqueue.Queue) {}, true, true, 1},
		{"an override changes", (*waitqueue.Queue).Flush, false, true, 0},
		{"another process sees a recovery", func(q *waitqueue.Queue) { q.Recovered() }, false, false, 0},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			q := newQueue()
			for range 3 {
				q.Failed(new(waitqueue.Call), waitqueue.Failure{Reason: inspect.WaitUnavailable, Everywhere: true})
			}
			if !q.Busy() || !q.Watching() {
				t.Error("calls would bypass the queue in an outage")
			}
			c := enqueue(t, q, waitqueue.Request{Reason: inspect.WaitUnavailable})
			tc.event(q)
			time.Sleep(time.Millisecond)
			failed, age, holds := q.Holds()
			if holds != tc.holds || q.InShortOutage() != tc.down || q.Len() != tc.waiting {
				t.Errorf("%s: got %v, %v, %d; want %v, %v, %d", tc.name, holds, q.InShortOutage(), q.Len(), tc.holds, tc.down, tc.waiting)
			}
			if holds && (failed != 3 || age != time.Millisecond) {
				t.Errorf("%s: %d calls have failed in %v, want 3 in 1ms", tc.name, failed, age)
			}
			if tc.waiting == 0 && q.Succeeded(c, waitqueue.Success{}) != tc.down {
				t.Errorf("%s: a released call should report a recovery only if the service was down", tc.name)
			}
		})
	}
}

func TestUnusedQueueReportsNothing(t *testing.T) {
	for name, q := range map[string]*waitqueue.Queue{"nil": nil, "new": newQueue()} {
		q.Flush()
		q.Recovered()
		q.Close()
		if _, _, holds := q.Holds(); holds || q.Watching() || q.Urgent(time.Hour) || q.InShortOutage() || q.Ahead() != 0 {
			t.Errorf("a %s queue reports trouble", name)
		}
	}
}
