package call

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
)

func TestResolve(t *testing.T) {
	type waits struct {
		wait, hang, token time.Duration
		queue             bool
	}
	fixed := backoff.Backoff{Base: time.Second, Max: time.Second}
	for _, tc := range []struct {
		name     string
		settings Settings
		failFast bool
		want     waits
	}{
		{"default group", Settings{HasQueue: true}, false, waits{wait: DefaultMaxWait, token: tokenWait, queue: true}},
		{"fail fast", Settings{HasQueue: true}, true, waits{}},
		{"short MaxWait", Settings{HasQueue: true, MaxWait: time.Second}, false, waits{wait: time.Second, token: time.Second, queue: true}},
		{"MaxCalls", Settings{HasQueue: true, MaxCalls: 1}, false, waits{wait: DefaultMaxWait, token: tokenWait, queue: true}},
		{"negative MaxWait", Settings{HasQueue: true, MaxWait: -1, MaxAttempts: 1}, false, waits{}},
		{"negative Await", Settings{HasQueue: true, Await: -1, MaxAttempts: 1}, false, waits{}},
		{"Await", Settings{HasQueue: true, Await: time.Minute}, false, waits{wait: DefaultMaxWait, token: tokenWait, queue: true}},
		{"attempts and delays", Settings{HasQueue: true, MaxAttempts: 3, Backoff: fixed}, false, waits{wait: DefaultMaxWait, token: sec, queue: true}},
		{"at most the default wait", Settings{MaxAttempts: 3, Backoff: fixed, Timeout: time.Minute}, false, waits{wait: 2 * sec, hang: 28 * sec, token: sec}},
		{"one attempt", Settings{MaxAttempts: 1}, false, waits{token: tokenWait}},
		{"no delays", Settings{Backoff: backoff.Backoff{Base: -1}}, false, waits{token: tokenWait}},
		{"short MaxDelay", Settings{Backoff: backoff.Backoff{Max: ms}}, false, waits{hang: 3 * sec, token: ms}},
		{"watch only", Settings{HasQueue: true, WatchOnly: true}, false, waits{}},
		{"watch only with MaxWait", Settings{HasQueue: true, WatchOnly: true, MaxWait: sec}, false, waits{wait: sec, token: sec, queue: true}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			terms := attempts.Terms{CallOptions: &attempts.CallOptions{FailFast: tc.failFast}}
			var l Limits
			l.Resolve(&tc.settings, &terms, nil)
			if got := (waits{l.Wait, l.HangWait, l.TokenWait, l.Queue}); got != tc.want {
				t.Errorf("Resolve = %+v, want %+v", got, tc.want)
			}
			if got := tc.settings.MayWait(&terms); got != tc.want.queue {
				t.Errorf("MayWait = %v, want %v", got, tc.want.queue)
			}
		})
	}
}

func TestSettingsAndOptionsReachTheLimits(t *testing.T) {
	type options = attempts.CallOptions
	for _, tc := range []struct {
		name     string
		settings Settings
		options  options
		holds    func(Limits) bool
	}{
		{"by default the queue is free", Settings{}, options{}, func(l Limits) bool { return !l.FixedBudget && !l.Unrepeatable }},
		{"one attempt is unrepeatable", Settings{}, options{Attempts: 1}, func(l Limits) bool { return l.Unrepeatable }},
		{"options are passed on", Settings{}, options{LongPoll: true, WaitForReady: true}, func(l Limits) bool { return l.LongPoll && l.WaitForReady }},
		{"a sheddable call does not queue", Settings{}, options{Priority: attempts.Priority{Class: inspect.Sheddable}}, func(l Limits) bool { return !l.Queue && l.Class == int(inspect.Sheddable) }},
		{"a call without a timeout waits for a slow server", Settings{}, options{}, func(l Limits) bool { return l.Untimed == 30*sec && l.SlotWait > time.Hour }},
		{"unless waiting is off", Settings{MaxWait: -1}, options{}, func(l Limits) bool { return l.Untimed == 0 }},
		{"a slot is worth all timeouts and delays", Settings{MaxAttempts: 2, Timeout: 2 * sec, Backoff: backoff.Backoff{Base: sec}}, options{}, func(l Limits) bool { return l.SlotWait == 5*sec && l.Untimed == 0 }},
		{"MaxWait also limits the wait for a slot", Settings{MaxWait: sec}, options{}, func(l Limits) bool { return l.SlotWait == 0 }},
	} {
		tc.settings.HasQueue = true
		terms := attempts.Terms{CallOptions: &tc.options}
		var l Limits
		l.Resolve(&tc.settings, &terms, nil)
		if !tc.holds(l) || tc.settings.MayWait(&terms) != l.Queue {
			t.Errorf("%s: got %+v", tc.name, l)
		}
	}
}
