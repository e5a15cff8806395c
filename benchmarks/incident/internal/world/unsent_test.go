package world

import (
	"slices"
	"testing"
)

// TestServable checks which unsent attempts a partly busy server of 100 requests per second could
// have served within a second.
func TestServable(t *testing.T) {
	for _, x := range []struct {
		what     string
		scenario string
		sent     []float64
		unsent   []float64
		want     int
	}{
		{"nothing to do", "S1", nil, []float64{0, 0, .5}, 3},
		{"time for a hundred in a second", "S1", nil, slices.Repeat([]float64{0}, 150), 99},
		{"half of it is taken", "S1", slices.Repeat([]float64{0}, 50), slices.Repeat([]float64{0}, 150), 49},
		{"a stall", "S1", nil, []float64{2, 2, 10.5}, 0},
		{"after it", "S1", nil, []float64{11.5}, 1},
		{"it refuses everything", "S2", nil, []float64{2}, 0},
	} {
		s := NewServer(plan(t, x.scenario), 0)
		for _, a := range x.sent {
			if _, err := s.Enqueue(at(a)); err != nil {
				t.Fatal(err)
			}
		}
		var unsent []Unsent
		for _, a := range x.unsent {
			unsent = append(unsent, Unsent{At: at(a)})
		}
		if got := Servable([]*Server{s}, unsent, sec); got < x.want-1 || got > x.want+1 || x.want < 2 && got != x.want {
			t.Errorf("%s: %d would have been answered, want %d", x.what, got, x.want)
		}
	}
}
