package model_test

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

func drawCounts(t *rapid.T) (n [criticality.Classes]float64) {
	for i := range n {
		n[i] = float64(rapid.IntRange(0, 1000).Draw(t, "first attempts"))
	}
	return n
}

// TestSplit checks that, for any mix, the admitted first attempts add up to the admit ratio, and
// that a lower class gets nothing until the higher ones are admitted in full.
func TestSplit(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		n, phi := drawCounts(t), model.Ratio(rapid.Uint16().Draw(t, "phi"))
		m := model.MixOf(n)
		sum, goes, all := 0., 0., 0.
		for i, q := range m.Split(phi) {
			sum += m.Shares()[i] * q.Float()
			goes += n[i] * q.Float()
			all += n[i]
		}
		if math.Abs(sum-phi.Float()) > 1e-4 {
			t.Errorf("of mix %v %.4f goes, want %.4f", m, sum, phi.Float())
		}
		if all > 0 && math.Abs(goes/all-phi.Float()) > 1./model.MixFull {
			t.Errorf("of %v %.4f goes, want %.4f", n, goes/all, phi.Float())
		}
		above := model.AdmitAll
		for _, q := range m.Split(phi) {
			if q > above || q > 0 && above < model.AdmitAll {
				t.Errorf("%v lets a class go before a higher one", m.Split(phi))
			}
			above = q
		}
	})
}

// TestSplitWithoutClasses checks that callers that set no class get exactly the admit ratio.
func TestSplitWithoutClasses(t *testing.T) {
	for phi := range int(model.AdmitAll) + 1 {
		phi := model.Ratio(phi)
		if c := (model.Mix{}).Split(phi); c[criticality.Of(inspect.Critical)] != phi {
			t.Fatalf("phi %d: got %v", phi, c)
		}
	}
}

// TestMixOf checks that rounding preserves the total.
func TestMixOf(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		n := drawCounts(t)
		sum, all := 0., n[0]+n[1]+n[2]+n[3]
		for i, share := range model.MixOf(n).Shares() {
			sum += share
			if all > 0 && math.Abs(share-n[i]/all) > 1.51/model.MixFull {
				t.Errorf("%v: share %d is %.3f", n, i, share)
			}
		}
		if math.Abs(sum-1) > 1e-9 {
			t.Errorf("%v: the shares add up to %f", n, sum)
		}
	})
}
