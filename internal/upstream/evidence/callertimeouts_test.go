package evidence

import (
	"slices"
	"testing"
	"time"
)

func TestWhichCallersOutlastOneSecond(t *testing.T) {
	short := func(n int) []time.Duration { return slices.Repeat([]time.Duration{time.Second}, n) }
	for name, c := range map[string]struct {
		timeouts []time.Duration
		want     bool
	}{
		"none":                     {nil, false},
		"a similar timeout":        {[]time.Duration{1200 * time.Millisecond}, false},
		"a longer timeout":         {append(short(100), 2*time.Second), true},
		"a recent one without any": {append([]time.Duration{0}, short(timeoutMemory)...), true},
		"an old one without any":   {append([]time.Duration{0}, short(timeoutMemory+1)...), false},
	} {
		var callers CallerTimeouts
		for _, timeout := range c.timeouts {
			callers.Add(timeout)
		}
		if got := callers.Outlast(time.Second); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
