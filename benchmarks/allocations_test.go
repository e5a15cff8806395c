package benchmarks

import (
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestAllocations limits the allocations of a call on the hot paths, and logs the table for
// README.md. If a base is named, its allocations are subtracted.
func TestAllocations(t *testing.T) {
	if testenv.RaceDetector {
		t.Skip("the race detector changes allocation counts")
	}
	table := t
	table.Log("| call | allocations | limit |")
	table.Log("|---|---|---|")
	for _, tc := range []struct {
		name       string
		subjects   []subject
		ours, base string
		limit      float64
	}{
		{"healthy call", healthy, "murmuration", "", 0},
		{"healthy call with 64 endpoints", siblings, "64 endpoints", "", 0},
		{"healthy call with 64 endpoints and a key", siblings, "64 endpoints and a key", "", 0},
		{"healthy call with a timeout", healthy, "murmuration-attempt-timeout", "", 1},
		{"call refused by the cluster", refused, "murmuration-dimmed", "", 0},
		{"call refused by the local breaker", refused, "murmuration-open", "", 0},
		{"retried call", retried, "murmuration", "", 2},
		{"HTTP over a stub", stubbed(), "murmuration", "base", 2},
		{"gRPC over a stub", unstarted(), "murmuration", "base", 4},
		{"gRPC NOT_FOUND", sidesOf("gRPC NOT_FOUND"), "ours", "base", 7},
		{"first request to a host", sidesOf("HTTP PerHost with a new host"), "ours", "", 96},
		{"healthy call with a class", healthy, "murmuration-class", "", 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := allocations(prepare(t, tc.subjects, tc.ours))
			if tc.base != "" {
				got -= allocations(prepare(t, tc.subjects, tc.base))
			}
			table.Logf("| %s | %.0f | %.0f |", tc.name, got, tc.limit)
			if got > tc.limit {
				t.Errorf("got %.0f allocations per call, want at most %.0f", got, tc.limit)
			}
		})
	}
}

// sidesOf returns the subjects "ours" and "base" of a path.
func sidesOf(name string) []subject {
	all := paths()
	p := all[slices.IndexFunc(all, func(p path) bool { return p.name == name })]
	return []subject{{"ours", p.ours}, {"base", p.base}}
}

// allocations returns the allocations per call, rounded down. The count covers the whole process,
// so it takes enough calls for the allocations of background gossip to be rounded away.
func allocations(call func()) float64 { return testing.AllocsPerRun(100_000, call) }
