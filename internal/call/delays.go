package call

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// This file computes the delays of calls that wait by themselves.

const (
	// holdInterval is the mean time after which a call asks the cluster again.
	holdInterval = 100 * time.Millisecond

	// keepTryingBase is the base of the backoff under KeepTrying, unless BaseDelay is longer. These
	// attempts need no earned token, so only the backoff and PerSecond limit their load.
	keepTryingBase = 250 * time.Millisecond

	// closeGrace is how long a call may back off in all once its client is closed. A reload that
	// replaces a group must not fail the running calls, and a shutdown must not wait long for them.
	// It is enough for three attempts with delays from 1 s.
	closeGrace = 3 * time.Second
)

// FallbackTime returns how much of its time a call that gives up leaves to its caller, who may need it
// to read a cache or to send an error. A larger share would end waits that outlast the outage.
func FallbackTime(total time.Duration) time.Duration { return min(total/20, 250*time.Millisecond) }

// fallbackTime is FallbackTime for a call with a deadline. Its time counts from its first failure.
func (s *State) fallbackTime(v *View) time.Duration { return FallbackTime(v.Now - s.began + v.Left) }

// remaining returns the time that a delay must be shorter than, so that the endpoint can respond
// before the deadline.
func (v *View) remaining() time.Duration {
	if v.Left == Forever {
		return backoff.NoDeadline
	}
	return v.Left - v.Latency
}

// waitLeft is remaining for a wait whose end is unknown, and which must leave time for a fallback. A
// single backoff or Retry-After need not, because its retry is likely to succeed.
func (s *State) waitLeft(v *View) time.Duration { return v.remaining() - s.fallbackTime(v) }

// random returns v.Random[i]. A call that fails at once draws no number.
func (v *View) random(i int) float64 {
	if v.source != nil {
		v.Random[0] = v.source.Float64()
		v.Random[1] = v.source.Float64()
		v.source = nil
	}
	return v.Random[i]
}

// upperHalf returns a duration between d/2 and d.
func (v *View) upperHalf(d time.Duration) time.Duration { return d/2 + v.upTo(d/2) }

func (v *View) upTo(d time.Duration) time.Duration {
	return time.Duration(v.random(1) * float64(max(d, 0)))
}

// retryDelay returns the backoff before a retry, or the reason why there can be no retry now.
func retryDelay(l *Limits, s *State, v *View) (time.Duration, error) {
	d := backoff.Delay{Backoff: l.Backoff, Retry: s.counted() + s.unsent, Latency: v.Latency, SharedPause: v.Pushback, Remaining: v.remaining()}
	d.Backoff.Failing, d.Reserve = v.Failing, cmp.Or(l.Timeout, coord.DefaultAttemptTimeout)
	if !v.Moves {
		d.RetryAfter = max(s.Last.Pause, v.Pause)
	}
	if v.MissingResponses { // this lengthens the backoff, but not the time reserved for the response
		d.Latency = 2 * d.Reserve
	}
	shortest := l.Backoff.Min
	if !v.Untried {
		shortest = s.minDelay(l, v.Now)
	}
	// The shared breaker may have closed by the end of a delay that the program or the server has set.
	explicitDelay := d.RetryAfter > 0 || max(l.Backoff.Base, shortest) > backoff.DefaultBaseDelay && !l.Queue
	mayOutlastOutage := v.Down && explicitDelay
	if v.Mode == inspect.RetryNone && !mayOutlastOutage {
		return 0, cmp.Or(v.Off, ErrRetriesOff)
	}
	u := v.random(0)
	if s.Outage && !l.Queue { // jitter must not use up the schedule in a fraction of its length
		u = (1 + u) / 2
	}
	delay, ok := d.Draw(u, v.random(1))
	delay = max(delay, shortest)
	switch {
	case ok && delay < d.Remaining, s.Denied != nil: // a denial by the budget takes precedence over the reasons below
		return delay, s.Denied
	case d.SharedPause > 0 && d.SharedPause >= d.Remaining:
		return 0, errSharedPause
	case delay < d.Remaining, v.Left == Forever:
		return 0, fmt.Errorf("retry: the endpoint asked for a wait of %v, which is longer than Policy.MaxRetryAfter", d.RetryAfter)
	}
	return 0, ErrNoTime
}

// minDelay returns the shortest backoff that the program allows, by MinDelay or Mark.NotBefore.
func (s *State) minDelay(l *Limits, now time.Duration) time.Duration {
	return max(l.Backoff.Min, s.notBefore-now)
}

// minDelayLeft is like minDelay, but deducts the time that the call has waited since its last attempt.
func (s *State) minDelayLeft(l *Limits, now time.Duration) time.Duration {
	if s.Sent == 0 {
		return 0
	}
	return max(s.minDelay(l, s.failedAt)-(now-s.failedAt), 0)
}

// fitsCloseGrace reports whether a retry after the given delay is made even if the client is closed.
// The longest backoff must fit too, so that jitter does not decide whether a slow schedule goes on.
func fitsCloseGrace(l *Limits, s *State, delay time.Duration) bool {
	longest := l.Backoff.Longest(s.counted()+s.unsent, 0)
	return max(delay, longest) <= closeGrace-s.graceUsed
}

// scheduleEnd returns when the call's own attempts and delays would have ended.
func (s *State) scheduleEnd(l *Limits) time.Duration {
	hangs := s.Reason == inspect.WaitUnavailable && (s.At.MissingResponses || s.Rejection.Partial)
	switch {
	case s.Last.TimedOut: // that attempt has had its time
		return s.began + l.Wait + max(l.HangWait-l.Timeout, 0)
	case l.Timeout > 0 && hangs:
		return s.began + l.Wait + l.HangWait
	}
	return s.began + l.Wait
}

// holdDelay returns when a call asks again for an attempt that only the cluster withholds, or false
// if it does not. A replica on its own would have made the attempt, and some such attempts outlast a
// short outage. Dropping them would make a cluster lose more calls than separate replicas.
func holdDelay(l *Limits, s *State, v *View) (time.Duration, bool) {
	var until time.Duration
	pause, ok := s.pause(l)
	switch {
	case !ok, s.Last.Rejected, s.rejected() && s.Reason == 0:
		return 0, false
	case v.Down && !l.Queue:
		until = min(s.scheduleEnd(l)+2*pause, v.DownSince+waitqueue.DefaultMaxOutage)
	case !v.Down && s.Deferable:
		until = s.failedAt + l.TokenWait
	default:
		return 0, false
	}
	delay := max(holdInterval/2, s.failedAt+pause-v.Now, s.minDelayLeft(l, v.Now)) + v.upTo(holdInterval)
	return delay, v.Now+delay <= until && delay < s.waitLeft(v)-v.Latency-holdInterval
}

// rejectionDelay returns the backoff of a call without a queue that a breaker has rejected,
// or false if the rejection ends the call. The rejection uses up an attempt.
func rejectionDelay(l *Limits, s *State, v *View) (time.Duration, bool) {
	if v.Endpoints > 0 || l.Wait <= 0 {
		return 0, false // It has a queue, or no schedule.
	}
	if !s.rejected() || s.Reason != inspect.WaitUnavailable {
		return 0, false
	}
	if v.Now+s.openFor > s.began+l.Wait {
		return 0, false // The breaker stays open until after the last attempt.
	}
	if s.Denied != nil {
		return 0, false
	}
	if s.beganInLongOutage(l, v.Now) {
		return 0, false // A backoff would most likely only delay the caller's fallback.
	}
	n := s.counted() + s.unsent + 1
	if n >= l.Attempts {
		return 0, false
	}
	delay := max(v.upperHalf(l.Backoff.Longest(n, 0)), s.minDelay(l, v.Now))
	return delay, v.Now+delay <= s.began+l.Wait && delay < s.waitLeft(v)
}

// beganInLongOutage reports whether, when a rejected call began, the outage had already outlasted
// both its schedule and the time for which a queue holds calls.
func (s *State) beganInLongOutage(l *Limits, now time.Duration) bool {
	downSince := now - s.Rejection.DownFor
	return s.began-downSince > max(l.Wait, waitqueue.DefaultMaxOutage)
}

// keepTryingDelay returns the backoff under KeepTrying, or false if the deadline leaves no time.
func keepTryingDelay(l *Limits, s *State, v *View) (time.Duration, bool) {
	pause, _ := l.Backoff.MinDelay(s.Latest().Pause)
	pause = max(pause, v.Pushback)
	schedule := freeBackoff(l, keepTryingBase, 0)
	schedule.Min = l.Backoff.Min
	backoff := v.upperHalf(schedule.LongestWithin(s.rounds+1, v.Latency, v.remaining()-cmp.Or(l.Timeout, coord.DefaultAttemptTimeout)))
	if delay := max(pause+backoff, s.minDelay(l, v.Now)); delay < s.waitLeft(v) {
		return delay, true
	}
	// One last attempt fits if it comes sooner than usual.
	delay := max(v.remaining()/2, s.minDelay(l, v.Now))
	if delay < keepTryingBase/2 {
		return 0, false
	}
	delay = min(delay, s.waitLeft(v))
	return delay, delay >= max(pause, s.minDelay(l, v.Now), MinProbeDelay)
}

// freeBackoff returns the backoff of attempts that cost no token. It grows to MaxDelay, or to longest
// if that is longer and MaxDelay is not below its default.
func freeBackoff(l *Limits, base, longest time.Duration) backoff.Backoff {
	base = max(l.Backoff.Base, base)
	limit := cmp.Or(l.Backoff.Max, max(backoff.DefaultMaxDelay, l.Backoff.Base))
	if limit < backoff.DefaultMaxDelay {
		return backoff.Backoff{Base: base, Max: max(limit, MinProbeDelay)}
	}
	return backoff.Backoff{Base: base, Max: max(limit, longest)}
}

// finalPause returns what is left of a Retry-After, for a call whose retry is withheld.
func finalPause(l *Limits, s *State, v *View, withheld error) time.Duration {
	if withheld == nil || !l.Pauses {
		return 0
	}
	if v.Moves {
		return 0 // The next call can go to another endpoint.
	}
	pause, _ := s.pause(l)
	pause -= v.Now - s.failedAt
	if pause >= s.waitLeft(v) || errors.Is(withheld, context.DeadlineExceeded) {
		return 0
	}
	return max(pause+v.upTo(min(pause/4, (min(s.waitLeft(v), Forever)-pause)/2)), 0)
}
