package member

import (
	"testing"
	"time"
)

func TestCallerHistory(t *testing.T) {
	type calls struct {
		second int
		member string
	}
	for _, c := range []struct {
		name    string
		reports []calls
		several bool
	}{
		{"no calls", nil, false},
		{"one caller", []calls{{1, "a"}, {2, "a"}}, false},
		{"two callers", []calls{{1, "a"}, {2, "b"}}, true},
		{"a few calls in a row", []calls{{1, "a"}, {2, "b"}, {10, "b"}, {20, "b"}}, true},
		{"another caller after a pause", []calls{{1, "a"}, {2, "b"}, {100, "a"}}, true},
		{"the others have stopped", []calls{{1, "a"}, {2, "b"}, {32, "b"}}, false},
	} {
		var h callerHistory
		for _, r := range c.reports {
			h.record(time.Duration(r.second)*time.Second, r.member)
		}
		if h.several != c.several {
			t.Errorf("%s: several is %v, want %v", c.name, h.several, c.several)
		}
	}
}
