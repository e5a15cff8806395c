package model_test

import (
	"math/rand/v2"
	"testing"

	"github.com/murmuration-go/murmuration/internal/model"
)

// window counts outcomes as a breaker does, but never forgets any.
type window struct {
	rows              model.FailureRuns
	ok, failed, inRow uint32
}

func (w *window) took(n int, fails func() bool) (longest uint32) {
	for range n {
		if !fails() {
			w.ok++
			w.inRow = 0
			continue
		}
		w.failed++
		w.inRow++
		if w.rows.Add(w.inRow, w.ok); w.rows.Last >= 10 && !w.rows.ByChance(w.failed) {
			longest = max(longest, w.rows.Last)
		}
	}
	return longest
}

func always() bool { return true }
func never() bool  { return false }

// TestRunsByChance checks that a backend at which a fraction of the calls begins to fail is not
// mistaken for one that is down, however many calls succeeded before.
func TestRunsByChance(t *testing.T) {
	gone := 0
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		var w window
		w.took(5000, never)
		if w.took(1000, func() bool { return r.Float64() < .6 }) > 0 {
			gone++
		}
	}
	if gone > 50 {
		t.Errorf("%d of 1000 backends that failed in part were taken for gone", gone)
	}
}

// TestRunsOfAnOutage checks that ten consecutive failures show that a backend is down, even if it
// had briefly recovered.
func TestRunsOfAnOutage(t *testing.T) {
	var w window
	for range 3 {
		w.took(300, never)
		if got := w.took(10, always); got != 10 {
			t.Errorf("after %d successes, %d failures in a row are more than chance, want 10", w.ok, got)
		}
	}
}
