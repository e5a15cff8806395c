package attempts

import (
	"testing"
	"time"
)

func TestMarginsGrowWithTheChain(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		name       string
		mark       Mark
		took, want time.Duration
	}{
		{"one server", Mark{}, 800 * ms, 80 * ms},
		{"a dependency that has failed in time", Mark{Downstream: true}, 800 * ms, 80 * ms},
		{"a chain", Mark{OutOfTime: true}, 800 * ms, 240 * ms},
		{"one server and a long deadline", Mark{}, time.Minute, 100 * ms},
		{"a chain and a long deadline", Mark{OutOfTime: true}, time.Minute, 300 * ms},
	} {
		if got := tc.mark.Margins(tc.took); got != tc.want {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}
}
