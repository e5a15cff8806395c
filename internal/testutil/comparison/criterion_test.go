package comparison

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
)

// This file has the statistics by which TestRelease tells a regression from chance.

const (
	falseAlarmRate = 0.01    // of all broad hypotheses together
	minMeanExcess  = 0.001   // a smaller share of the calls is no broad regression
	permutations   = 100_000 // enough for the p-values that Holm's correction asks for

	// The retestedWorlds worst worlds run again, retests times with each version. Chance puts all runs of one
	// version behind all of the other once in 12,870 worlds, and so in at most 0.2 % of the soaks.
	retestedWorlds  = 20
	retests         = 8
	minNarrowExcess = 0.01
)

// A hypothesis is that the checkout does worse than the release in one group of worlds.
type hypothesis struct {
	name   string
	excess []float64 // of each world: the checkout's loss minus the release's
	p      float64
}

// broadRegressions sets the p-values, sorts the hypotheses by them, and returns those that are significant
// after Holm's correction and large enough to matter.
func broadRegressions(all []hypothesis) (found []hypothesis) {
	for i := range all {
		all[i].p = pValue(all[i].excess)
	}
	slices.SortStableFunc(all, func(a, b hypothesis) int { return cmp.Compare(a.p, b.p) })
	for i, h := range all {
		if h.p > falseAlarmRate/float64(len(all)-i) {
			break
		}
		if meanOf(h.excess) >= minMeanExcess {
			found = append(found, h)
		}
	}
	return found
}

// pValue is a one-sided paired permutation test. If both versions are alike, each difference is as likely
// to have the other sign. The result is how often random signs give at least the observed sum.
func pValue(excess []float64) float64 {
	differences := slices.DeleteFunc(slices.Clone(excess), func(d float64) bool { return d == 0 })
	random := rand.New(rand.NewPCG(1, 1))
	asLarge := 1 // the observed signs
	for range permutations {
		var flipped float64 // Flipping these signs lowers the sum by twice as much.
		for _, d := range differences {
			flipped += d * float64(random.Uint64()&1)
		}
		if flipped <= 0 {
			asLarge++
		}
	}
	return float64(asLarge) / (permutations + 1)
}

// isNarrowRegression reports whether all runs of a world lose clearly more calls than all of the release's.
func isNarrowRegression(checkout, release []float64) bool {
	return slices.Min(checkout)-slices.Max(release) > minNarrowExcess
}

func meanOf(values []float64) (mean float64) {
	for _, v := range values {
		mean += v / float64(len(values))
	}
	return mean
}

// standardErrorOf returns the standard error of the mean of at least two values.
func standardErrorOf(values []float64) float64 {
	mean, n := meanOf(values), float64(len(values))
	var squares float64
	for _, v := range values {
		squares += (v - mean) * (v - mean)
	}
	return math.Sqrt(squares / (n - 1) / n)
}
