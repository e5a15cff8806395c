package budget

import (
	"testing"
	"time"
)

func TestTimeoutGuardSuppresses(t *testing.T) {
	const now = time.Hour
	for _, tc := range []struct {
		name     string
		repeated int
		longTail bool
		want     bool
	}{
		{"no repeated timeout", 0, false, false},
		{"one where timeouts are rare", 1, false, true},
		{"several where any request can time out", maxRepeated - 1, true, false},
		{"more than a long tail explains", maxRepeated, true, true},
	} {
		var g timeoutGuard
		for range rateSamples {
			g.recordSuccess(false)
		}
		for range tc.repeated {
			g.recordRepeatedTimeout(now)
			g.recordSuccess(false)
		}
		if got := g.suppress(now, tc.longTail); got != tc.want {
			t.Errorf("%s: suppress = %v, want %v", tc.name, got, tc.want)
		}
	}
}
