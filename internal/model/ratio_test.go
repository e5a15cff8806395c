package model

import (
	"math"
	"testing"
)

func TestRatio(t *testing.T) {
	for _, tc := range []struct {
		f    float64
		want Ratio
	}{{1, AdmitAll}, {2, AdmitAll}, {math.NaN(), AdmitAll}, {0, 0}, {-1, 0}, {.5, 32768}, {1. / 65535, 1}} {
		if got := RatioOf(tc.f); got != tc.want {
			t.Errorf("PhiOf(%v) is %d, want %d", tc.f, got, tc.want)
		}
	}
	for p := range AdmitAll {
		if RatioOf(p.Float()) != p {
			t.Fatalf("%d does not come back", p)
		}
	}
}
