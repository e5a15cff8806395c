package call

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
)

func TestResolve(t *testing.T) {
	type waits struct {
		wait, hang, token time.Duration
		queue, full       bool
	}
	fixed := backoff.Backoff{Base: time.Second, Max: time.Second}
	for _, tc := range []struct {
		name     string
		settings Settings
		failFast bool
		want     waits
	}{
		{"default group", Settings{HasQueue: true}, false, waits{wait: DefaultMaxWait, token: tokenWait, queue: true, full: true}},
		{"fail fast", Settings{HasQueue: true}, true, waits{}},
		{"short MaxWait", Settings{HasQueue: true, MaxWait: time.Second}, false, waits{wait: time.Second, queue: true, full: true}},
		{"MaxCalls", Settings{HasQueue: true, MaxCalls: 1}, false, waits{wait: DefaultMaxWait, queue: true, full: true}},
		{"negative MaxWait", Settings{HasQueue: true, MaxWait: -1, MaxAttempts: 1}, false, waits{}},
		{"Await", Settings{HasQueue: true, Await: time.Minute, MaxAttempts: 1}, false, waits{}},
		{"own schedule", Settings{HasQueue: true, MaxAttempts: 3, Backoff: fixed, Timeout: time.Second}, false, waits{wait: 2 * time.Second, hang: 3 * time.Second, queue: true}},
		{"at most the default wait", Settings{MaxAttempts: 3, Backoff: fixed, Timeout: time.Minute}, false, waits{wait: 2 * sec, hang: 28 * sec}},
		{"one attempt", Settings{MaxAttempts: 1}, false, waits{token: tokenWait}},
		{"no delays", Settings{Backoff: backoff.Backoff{Base: -1}}, false, waits{}},
		{"short MaxDelay", Settings{Backoff: backoff.Backoff{Max: ms}}, false, waits{hang: 3 * sec, token: ms}},
		{"watch only", Settings{HasQueue: true, WatchOnly: true}, false, waits{}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			terms := attempts.Terms{CallOptions: &attempts.CallOptions{FailFast: tc.failFast}}
			var l Limits
			l.Resolve(&tc.settings, &terms, nil)
			if got := (waits{l.Wait, l.HangWait, l.TokenWait, l.Queue, l.Full}); got != tc.want {
				t.Errorf("Resolve = %+v, want %+v", got, tc.want)
			}
			if got := tc.settings.FullWait(&terms); got != tc.want.full {
				t.Errorf("FullWait = %v, want %v", got, tc.want.full)
			}
		})
	}
}

// TestBasis follows the table "How long a call waits" in docs/contract.md.
func TestBasis(t *testing.T) {
	for _, tc := range []struct {
		name     string
		settings Settings
		perCall  int
		want     Basis
	}{
		{"MaxWait", Settings{MaxWait: sec, Await: sec}, 1, ByMaxWait},
		{"Await", Settings{MaxWait: -1, Await: sec}, 1, ByAwait},
		{"negative MaxWait", Settings{MaxWait: -1}, 0, TurnedOff},
		{"negative Await", Settings{Await: -1}, 0, TurnedOff},
		{"watch only", Settings{WatchOnly: true}, 0, TurnedOff},
		{"a configured breaker", Settings{OwnBreaker: true}, 0, BySchedule},
		{"MaxAttempts", Settings{MaxAttempts: 3}, 0, BySchedule},
		{"MaxAttempts for one call", Settings{}, 3, BySchedule},
		{"BaseDelay", Settings{Backoff: backoff.Backoff{Base: sec}}, 0, BySchedule},
		{"MaxDelay", Settings{Backoff: backoff.Backoff{Max: sec}}, 0, BySchedule},
		{"a budget", Settings{OwnBudget: true}, 0, BySchedule},
		{"none of these", Settings{Timeout: sec}, 0, ByDefault},
		{"active/passive", Settings{ActivePassive: true, WatchOnly: true, MaxAttempts: 3}, 0, ByDefault},
	} {
		tc.settings.HasQueue = true
		if got := tc.settings.Basis(tc.perCall); got != tc.want {
			t.Errorf("%s: Basis = %v, want %v", tc.name, got, tc.want)
		}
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
		{"by default the queue is free", Settings{}, options{}, func(l Limits) bool { return !l.Pays && l.Unbounded && !l.Unrepeatable }},
		{"a configured budget pays", Settings{OwnBudget: true}, options{}, func(l Limits) bool { return l.Pays }},
		{"MaxCalls bounds Await", Settings{MaxCalls: 1}, options{}, func(l Limits) bool { return !l.Unbounded }},
		{"one attempt is unrepeatable", Settings{}, options{Attempts: 1}, func(l Limits) bool { return l.Unrepeatable }},
		{"options are passed on", Settings{}, options{LongPoll: true, WaitForReady: true}, func(l Limits) bool { return l.LongPoll && l.WaitForReady }},
		{"a sheddable call does not queue", Settings{}, options{Priority: attempts.Priority{Class: criticality.Sheddable}}, func(l Limits) bool { return !l.Queue && l.Class == int(criticality.Sheddable) }},
		{"a call without a timeout waits for a slow server", Settings{}, options{}, func(l Limits) bool { return l.Untimed == 30*sec && l.SlotWait > time.Hour }},
		{"unless waiting is off", Settings{MaxWait: -1}, options{}, func(l Limits) bool { return l.Untimed == 0 }},
		{"a slot is worth all timeouts and delays", Settings{MaxAttempts: 2, Timeout: 2 * sec, Backoff: backoff.Backoff{Base: sec}}, options{}, func(l Limits) bool { return l.SlotWait == 5*sec && l.Untimed == 0 }},
		{"MaxWait also limits the wait for a slot", Settings{MaxWait: sec}, options{}, func(l Limits) bool { return l.SlotWait == 0 }},
	} {
		tc.settings.HasQueue = true
		terms := attempts.Terms{CallOptions: &tc.options}
		var l Limits
		l.Resolve(&tc.settings, &terms, nil)
		if !tc.holds(l) || tc.settings.FullWait(&terms) != l.Full {
			t.Errorf("%s: got %+v", tc.name, l)
		}
	}
}

func TestWhichCallsOutwaitAHang(t *testing.T) {
	for name, tc := range map[string]struct {
		settings Settings
		want     bool
	}{
		"MaxAttempts":            {Settings{HasQueue: true, MaxAttempts: 3}, true},
		"with an AttemptTimeout": {Settings{HasQueue: true, MaxAttempts: 3, Timeout: sec}, false},
		"with its own breaker":   {Settings{HasQueue: true, MaxAttempts: 3, OwnBreaker: true}, false},
		"without a queue":        {Settings{MaxAttempts: 3}, false},
		"with the full wait":     {Settings{HasQueue: true}, false},
	} {
		var l Limits
		l.Resolve(&tc.settings, attempts.Of(t.Context()), nil)
		if l.OutwaitsHang != tc.want {
			t.Errorf("%s: got %v", name, l.OutwaitsHang)
		}
	}
}
