package call

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
)

func TestFinalPause(t *testing.T) {
	for _, tc := range []struct {
		name     string
		view     View
		withheld error
		want     time.Duration
	}{
		{"no token", View{Now: now, Left: Forever}, ErrBudgetExhausted, 5 * time.Second},
		{"partly over", View{Now: now + time.Second, Left: Forever}, ErrBudgetExhausted, 4 * time.Second},
		{"no attempts left", View{Now: now, Left: Forever}, nil, 0},
		{"another endpoint", View{Now: now, Left: Forever, Route: Route{Moves: true}}, ErrBudgetExhausted, 0},
		{"past the deadline", View{Now: now, Left: time.Second}, ErrBudgetExhausted, 0},
		{"no time for a retry", View{Now: now, Left: time.Minute}, ErrNoTime, 0},
	} {
		l := &Limits{Pauses: true}
		if got := finalPause(l, stateAfter(l, Condition{}, throttled), &tc.view, tc.withheld); got != tc.want {
			t.Errorf("%s: finalPause = %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestFinalPauseJitter(t *testing.T) {
	base := newScene(Limits{Pauses: true}, throttled)
	base.halfJitter()
	rules[time.Duration]{
		{"up to a quarter of the pause", unchanged, 5*sec + 5*sec/8},
		{"up to half of the time that is left", func(x *scene) { x.v.Left = 6250 * ms }, 5*sec + sec/4},
		{"none once the pause is over", func(x *scene) { x.v.Now += time.Minute }, 0},
	}.check(t, base, func(x *scene) time.Duration { return finalPause(&x.l, &x.s, &x.v, ErrBudgetExhausted) })
}

func TestRetryDelay(t *testing.T) {
	base := newScene(Limits{Backoff: backoff.Backoff{Base: sec, Max: time.Minute}}, unknown)
	base.halfJitter()
	rules[time.Duration]{
		{"up to the base at first", unchanged, sec / 2},
		{"doubled by a failure", func(x *scene) { x.s.Sent++ }, sec},
		{"doubled by a rejection", func(x *scene) { x.s.unsent++ }, sec},
		{"doubled if two members see failures", func(x *scene) { x.v.Failing = 2 }, sec},
		{"up to the latency", func(x *scene) { x.v.Latency = 4 * sec }, 2 * sec},
		{"up to two timeouts in a hang", func(x *scene) { x.v.MissingResponses, x.l.Timeout = true, 3*sec }, 3 * sec},
		{"the upper half in an outage", func(x *scene) { x.s.Outage = true }, 750 * ms},
		{"the whole range with a queue", func(x *scene) { x.s.Outage, x.l.Queue = true, true }, sec / 2},
		{"Retry-After and up to a quarter more", func(x *scene) { x.s.Last.Pause = 8 * sec }, 9 * sec},
		{"an earlier Retry-After of the endpoint", func(x *scene) { x.s.Last.Pause, x.v.Pause = sec, 8*sec }, 9 * sec},
		{"not the Retry-After of another endpoint", func(x *scene) { x.s.Last.Pause, x.v.Moves = 8*sec, true }, sec / 2},
		{"after the fleet's pause", func(x *scene) { x.v.Pushback = sec }, 1500 * ms},
		{"no retry above MaxRetryAfter", func(x *scene) { x.s.Last.Pause = time.Hour }, never},
	}.check(t, base, func(x *scene) time.Duration {
		d, err := retryDelay(&x.l, &x.s, &x.v)
		return orNever(d, err == nil)
	})
}

func TestWhyARetryIsWithheld(t *testing.T) {
	down := func(x *scene) { x.v.Down, x.v.Mode = true, inspect.RetryNone }
	rules[error]{
		{"retries are off", func(x *scene) { x.v.Mode, x.s.Last.Pause = inspect.RetryNone, sec }, ErrRetriesOff},
		{"the endpoint says why", func(x *scene) { x.v.Mode, x.v.Off = inspect.RetryNone, errAttempt }, errAttempt},
		{"a shared outage", down, ErrRetriesOff},
		{"Retry-After may outlast it", func(x *scene) { down(x); x.s.Last.Pause = sec }, nil},
		{"BaseDelay may outlast it", func(x *scene) { down(x); x.l.Backoff.Base = sec }, nil},
		{"a group uses its queue instead", func(x *scene) { down(x); x.l.Backoff.Base, x.l.Queue = sec, true }, ErrRetriesOff},
		{"no time for a response", func(x *scene) { x.v.Left, x.v.Latency = sec, sec }, ErrNoTime},
		{"the budget takes precedence", func(x *scene) { x.v.Left, x.s.Denied = 0, ErrBudgetExhausted }, ErrBudgetExhausted},
		{"the fleet pauses for too long", func(x *scene) { x.v.Left, x.v.Pushback = sec, sec }, errSharedPause},
		{"the server pauses for too long", func(x *scene) { x.v.Left, x.v.Pushback, x.s.Last.Pause = sec, ms, sec }, ErrNoTime},
	}.check(t, newScene(Limits{}, unknown), func(x *scene) error {
		_, err := retryDelay(&x.l, &x.s, &x.v)
		return err
	})
}

func TestLengthOfTheSchedule(t *testing.T) {
	rules[time.Duration]{
		{"the sum of the delays", unchanged, 2 * sec},
		{"with the timeouts in a hang", func(x *scene) { x.s.At.MissingResponses = true }, 5 * sec},
		{"the same after a partial rejection", func(x *scene) { x.s.Rejection.Partial = true }, 5 * sec},
		{"no timeouts to add", func(x *scene) { x.s.At.MissingResponses, x.l.Timeout = true, 0 }, 2 * sec},
		{"a busy endpoint does not hang", func(x *scene) { x.s.At.MissingResponses, x.s.Reason = true, inspect.WaitConcurrencyLimit }, 2 * sec},
		{"less the timeout that has passed", func(x *scene) { x.s.Last = timedOut }, 4 * sec},
	}.check(t, newScene(Limits{Wait: 2 * sec, HangWait: 3 * sec, Timeout: sec}, open), func(x *scene) time.Duration { return x.s.scheduleEnd(&x.l) - now })
}

func TestHoldDelay(t *testing.T) {
	base := newScene(Limits{Wait: 2 * sec, TokenWait: sec}, unknown)
	base.v.Down, base.v.DownSince = true, now
	deferred := func(x *scene) { x.v.Down, x.s.Deferable = false, true }
	rules[time.Duration]{
		{"a shared outage", unchanged, 50 * ms},
		{"100 ms on average", (*scene).halfJitter, 100 * ms},
		{"Retry-After comes first", func(x *scene) { x.s.Last.Pause = 5 * sec }, 5 * sec},
		{"Retry-After is too long", func(x *scene) { x.s.Last.Pause = time.Hour }, never},
		{"the shared breaker has rejected it", func(x *scene) { x.after(Condition{}, sharedOpen) }, 50 * ms},
		{"an operator has rejected it", func(x *scene) { x.after(Condition{}, overridden) }, never},
		{"an inner call was rejected", func(x *scene) { x.s.Last.Rejected = true }, never},
		{"its schedule is over", func(x *scene) { x.v.Now += 2 * sec }, never},
		{"the outage is long", func(x *scene) { x.v.DownSince -= 10 * sec }, never},
		{"its deadline is near", func(x *scene) { x.v.Left, x.v.Latency = 2150*ms, sec }, never},
		{"a group uses its queue instead", func(x *scene) { x.l.Queue, x.s.Deferable = true, true }, never},
		{"the cluster withholds nothing", func(x *scene) { x.v.Down = false }, never},
		{"the fleet may yet have a token", deferred, 50 * ms},
		{"the wait for a token is over", func(x *scene) { deferred(x); x.v.Now += sec }, never},
	}.check(t, base, func(x *scene) time.Duration { return orNever(holdDelay(&x.l, &x.s, &x.v)) })
}

func TestRejectionDelay(t *testing.T) {
	rules[time.Duration]{
		{"at least half of the backoff", unchanged, sec / 2},
		{"with jitter", (*scene).halfJitter, 750 * ms},
		{"a rejection uses up an attempt", func(x *scene) { x.s.Begin(&Step{Do: Retry}); x.s.Rejection = open }, sec},
		{"no attempt is left", func(x *scene) { x.s.Sent, x.s.unsent = 2, 2 }, never},
		{"a group", func(x *scene) { x.v.Endpoints = 1 }, never},
		{"no schedule", func(x *scene) { x.l.Wait, x.l.Backoff.Base = 0, -1 }, never},
		{"no rejection", func(x *scene) { x.after(Condition{}, refused) }, never},
		{"the concurrency limit", func(x *scene) { x.after(Condition{}, atLimit) }, never},
		{"a breaker that stays open for longer", func(x *scene) { x.after(Condition{}, ownOpen) }, never},
		{"no token", func(x *scene) { x.s.Denied = ErrBudgetExhausted }, never},
		{"an outage of 10 s", func(x *scene) { x.s.Rejection.DownFor = 10 * sec }, sec / 2},
		{"a longer outage", func(x *scene) { x.s.Rejection.DownFor = 11 * sec }, never},
		{"an even longer schedule", func(x *scene) { x.s.Rejection.DownFor, x.l.Wait = 11*sec, 12*sec }, sec / 2},
		{"its schedule is over", func(x *scene) { x.v.Now += 5 * sec }, never},
		{"its deadline is near", func(x *scene) { x.v.Left = sec / 2 }, never},
	}.check(t, newScene(Limits{Wait: 5 * sec, Backoff: backoff.Backoff{Base: sec}}, open), func(x *scene) time.Duration { return orNever(rejectionDelay(&x.l, &x.s, &x.v)) })
}

func TestKeepTryingDelay(t *testing.T) {
	rules[time.Duration]{
		{"at least half of 250 ms", unchanged, 125 * ms},
		{"doubled in each round", func(x *scene) { x.s.Begin(&Step{Do: KeepTrying}) }, 250 * ms},
		{"a longer BaseDelay", func(x *scene) { x.l.Backoff.Base = sec }, 500 * ms},
		{"MaxDelay counts as at least 50 ms", func(x *scene) { x.l.Backoff.Max = ms }, 25 * ms},
		{"after Retry-After", func(x *scene) { x.s.Last.Pause = sec }, 1125 * ms},
		{"after the fleet's pause", func(x *scene) { x.v.Pushback = sec }, 1125 * ms},
		{"the last attempt comes sooner", func(x *scene) { x.l.Backoff.Base, x.v.Left = time.Minute, sec }, 500 * ms},
		{"it leaves time for a fallback", func(x *scene) { x.l.Backoff.Base, x.s.began, x.v.Left = time.Minute, now-5*sec, 400*ms }, 150 * ms},
		{"but not within a pause", func(x *scene) { x.v.Pushback, x.v.Left = sec, sec }, never},
		{"and not at once", func(x *scene) { x.v.Left = 100 * ms }, never},
	}.check(t, newScene(Limits{}, unknown), func(x *scene) time.Duration { return orNever(keepTryingDelay(&x.l, &x.s, &x.v)) })
}
