package main

import (
	"io"
	"math"
	"testing"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peers"
	"github.com/murmuration-go/murmuration/internal/sim/scenario"
)

// TestKeptPeers checks the cached result of each peer in one cell.
func TestKeptPeers(t *testing.T) {
	t.Parallel()
	o := options{}
	if err := o.parse([]string{"-map"}, io.Discard); err != nil {
		t.Fatal(err)
	}
	cells, err := o.cells()
	if err != nil {
		t.Fatal(err)
	}
	known := o.known()
	if len(cells) != 384 || len(known) != len(cells) {
		t.Fatalf("there are %d cells, and %d are known", len(cells), len(known))
	}
	for i, p := range peers.All() {
		cell := cells[(i*131+60)%len(cells)]
		var l []scenario.Result
		for _, j := range o.seeded(cell, p) {
			l = append(l, j.scenario.Run(j.params))
		}
		got, want := scenario.Mean(l).Goodput, known[cell.flags()][p.Name]
		if math.Abs(got-want) > .0001 {
			t.Errorf("%s has %.4f with %s, and %.4f is kept; measure them again: go run ./sim -map -keep sim/peers.csv", p.Name, got, cell.flags(), want)
		}
	}
}
