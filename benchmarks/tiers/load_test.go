//go:build linux

package main

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestDrawRequests(t *testing.T) {
	draw := func(seed uint64) []request {
		return drawRequests(rand.New(rand.NewPCG(seed, 0)), 20, 0.5, 2500*time.Millisecond)
	}
	if !slices.Equal(draw(1), draw(1)) || slices.Equal(draw(1), draw(2)) {
		t.Error("the seed does not determine the requests")
	}
	var perSecond [3]int
	for _, r := range draw(1) {
		perSecond[r.at/time.Second]++
	}
	if want := [3]int{20, 20, 10}; perSecond != want {
		t.Errorf("requests per second = %v, want %v", perSecond, want)
	}
}
