package quorum_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// TestLargest compares a Largest with the last two of the sorted values.
func TestLargest(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		least := rapid.IntRange(-3, 3).Draw(r, "least")
		all := rapid.SliceOf(rapid.IntRange(-9, 9)).Draw(r, "values")
		l := quorum.AtLeast(least)
		for _, x := range all {
			l.Add(x)
		}
		sorted := slices.Sorted(slices.Values(append(all, least, least)))
		if n := len(sorted); l.First != sorted[n-1] || l.Second != sorted[n-2] {
			r.Errorf("%d and %d are the largest of %d", l.First, l.Second, sorted)
		}
	})
}
