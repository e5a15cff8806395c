package chart

import (
	"strings"
	"testing"
)

func TestWholeTicks(t *testing.T) {
	for _, c := range []struct {
		low, high float64
		want      string
	}{
		{0, 1.35, "0 1"},
		{0, 8, "0 1 2 3 4 5 6 7 8"},
		{0, 8.1, "0 2 4 6 8"},
		{0, 97, "0 20 40 60 80"},
		{0, 290, "0 50 100 150 200 250"},
		{0, 985.5, "0 200 400 600 800"},
		{-7, 12, "-5 0 5 10"},
	} {
		var labels []string
		for _, tick := range WholeTicks(c.low, c.high) {
			labels = append(labels, tick.Label)
		}
		if got := strings.Join(labels, " "); got != c.want {
			t.Errorf("from %g to %g: got %q, want %q", c.low, c.high, got, c.want)
		}
	}
}
