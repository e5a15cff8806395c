package chance

import (
	"math"
	"testing"
)

func TestUnlikelyStreak(t *testing.T) {
	for rate, want := range map[float64]float64{-1: 3, 0: 3, 0.001: 3, 0.1: 4, 0.5: 13.288, 0.9: 50, 1: 50} {
		if got := UnlikelyStreak(rate, 1e-4, 3, 50); math.IsNaN(got) || math.Abs(got-want) > 0.001 {
			t.Errorf("rate %v: got %v, want %v", rate, got, want)
		}
	}
}
