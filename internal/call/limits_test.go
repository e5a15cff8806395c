package call

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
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
