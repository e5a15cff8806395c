package comparison

import (
	"math"
	"slices"
	"testing"
)

func TestPValue(t *testing.T) {
	for name, tc := range map[string]struct {
		excess []float64
		want   float64
	}{
		"no difference":                 {[]float64{0, 0}, 1},
		"one loss, however large":       {[]float64{0.9, 0, 0}, 1.0 / 2},
		"five losses":                   {[]float64{0.1, 0.2, 0.3, 0.4, 0.5}, 1.0 / 32},
		"a small gain among the losses": {[]float64{-0.1, 0.2, 0.4, 0.8}, 2.0 / 16},
		"only gains":                    {[]float64{-0.1, -0.2}, 1},
	} {
		if got := pValue(tc.excess); math.Abs(got-tc.want) > 0.005 {
			t.Errorf("%s: p is %.3f, want %.3f", name, got, tc.want)
		}
	}
}

func TestBroadRegressions(t *testing.T) {
	losses := func(worlds int, each float64) hypothesis {
		return hypothesis{excess: slices.Repeat([]float64{each}, worlds)}
	}
	level := hypothesis{excess: []float64{0}}
	for name, tc := range map[string]struct {
		hypotheses []hypothesis
		want       int
	}{
		"seven losses in a row are significant":      {[]hypothesis{losses(7, 0.01)}, 1},
		"but not as one of several hypotheses":       {[]hypothesis{losses(7, 0.01), level}, 0},
		"a clear result lowers the bar for the next": {[]hypothesis{losses(7, 0.01), losses(20, 0.01)}, 2},
		"a certain but tiny loss":                    {[]hypothesis{losses(20, 0.0009)}, 0},
	} {
		if got := len(broadRegressions(tc.hypotheses)); got != tc.want {
			t.Errorf("%s: %d regressions, want %d", name, got, tc.want)
		}
	}
}

func TestNarrowRegressions(t *testing.T) {
	release := []float64{0.1, 0.2}
	for name, tc := range map[string]struct {
		checkout []float64
		want     bool
	}{
		"all runs are worse":       {[]float64{0.22, 0.9}, true},
		"by under 1 % of calls":    {[]float64{0.205, 0.9}, false},
		"one run is not":           {[]float64{0.15, 0.9}, false},
		"the checkout does better": {[]float64{0, 0}, false},
	} {
		if got := isNarrowRegression(tc.checkout, release); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
