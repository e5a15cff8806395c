package upstream

import (
	"testing"
	"time"
)

func TestTimeoutMismatch(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		timeout, takes, wait time.Duration
		few                  bool
		want                 TimeoutMismatch
	}{
		"it suits":                   {timeout: 400 * ms, takes: 20 * ms, wait: 950 * ms},
		"callers have no deadline":   {timeout: time.Second, takes: 20 * ms},
		"callers wait as long":       {timeout: time.Second, takes: 20 * ms, wait: 950 * ms, want: TimeoutMismatch{Timeout: time.Second, CallerTimeout: 950 * ms}},
		"the service takes too long": {timeout: time.Second, takes: 900 * ms, wait: 10 * time.Second, want: TimeoutMismatch{Timeout: time.Second, Latency: 900 * ms}},
		"no timeout is configured":   {takes: 900 * ms, wait: 950 * ms},
		"too little is known":        {timeout: time.Second, takes: 900 * ms, wait: 950 * ms, few: true},
	} {
		var timing Timing
		timing.setConfigured([]time.Duration{tc.timeout})
		n := 500
		if tc.few {
			n = 20
		}
		for range n {
			timing.Add(tc.timeout, tc.takes, tc.wait)
		}
		if got := timing.Mismatch(); got != tc.want {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
	(*Timing)(nil).Add(time.Second, time.Second, 0)
}
