package client_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// TestMeasuresWindow checks which window length follows from the responses under a limit of 60.
func TestMeasuresWindow(t *testing.T) {
	type response struct{ at, left, reset, want int } // Times are in seconds.
	for name, responses := range map[string][]response{
		"a short window":                 {{0, 59, 5, 60}, {4, 40, 1, 60}, {5, 59, 5, 5}, {9, 40, 1, 5}},
		"other clients come first":       {{8, 40, 12, 60}, {16, 20, 4, 60}, {24, 45, 16, 20}},
		"responses out of order":         {{0, 59, 5, 60}, {0, 58, 5, 60}, {0, 57, 5, 60}, {0, 56, 5, 60}, {1, 55, 4, 60}, {4, 54, 1, 60}, {5, 57, 5, 60}, {5, 59, 5, 5}},
		"windows pass unseen":            {{0, 59, 5, 60}, {4, 9, 1, 60}, {20, 59, 5, 60}, {24, 40, 1, 60}, {25, 59, 5, 5}, {100, 59, 5, 5}},
		"a minute near its end":          {{56, 59, 4, 60}, {59, 50, 1, 60}, {60, 59, 60, 60}},
		"only the ends of minutes":       {{56, 59, 4, 60}, {116, 59, 4, 60}, {176, 59, 4, 60}},
		"ten minutes":                    {{0, 59, 600, 900}, {590, 20, 10, 900}, {600, 59, 600, 600}},
		"the window becomes longer":      {{0, 59, 5, 60}, {4, 40, 1, 60}, {5, 59, 5, 5}, {10, 59, 60, 60}},
		"a late response":                {{0, 59, 10, 60}, {9, 31, 1, 60}, {10, 59, 10, 10}, {12, 30, 1, 10}, {13, 58, 7, 10}},
		"a sliding window":               {{0, 40, 3, 60}, {3, 40, 3, 60}, {6, 41, 3, 60}, {9, 40, 3, 60}},
		"a sliding window frees a burst": {{0, 20, 15, 60}, {14, 19, 1, 60}, {15, 50, 15, 60}},
		"a bucket gains one token":       {{0, 59, 3, 60}, {3, 59, 3, 60}, {4, 58, 2, 60}, {7, 59, 3, 60}},
		"a bucket's end moves":           {{0, 59, 2, 60}, {0, 57, 6, 60}, {1, 59, 9, 60}},
		"a token bucket that empties":    {{0, 50, 10, 60}, {11, 59, 1, 60}, {12, 0, 60, 60}},
	} {
		for _, start := range []time.Duration{0, time.Hour} {
			m := client.NewMember(start, client.Config{})
			for _, r := range responses {
				now := start + time.Duration(r.at)*time.Second
				reset := time.Duration(r.reset) * time.Second
				m.RecordResponse(now, 1, limits.Status{HasLeft: true, Left: float64(r.left), Limit: 60, Reset: reset})
				if got := m.Explain(now).Limit.Per; got != time.Duration(r.want)*time.Second {
					t.Errorf("%s: after %d s the limit is for %v, want %d s", name, r.at, got, r.want)
				}
			}
		}
	}
}

// TestRejectionDiscardsAnUnconfirmedWindow checks that a rejection disproves a measured length only
// if the last end has not renewed the whole quota.
func TestRejectionDiscardsAnUnconfirmedWindow(t *testing.T) {
	for leftAfterEnd, want := range map[float64]time.Duration{59: 5 * time.Second, 45: time.Minute} {
		m := client.NewMember(0, client.Config{})
		for i, left := range []float64{59, 58, 57, 56, 55, 59, 58, 57, 56, 55, leftAfterEnd} {
			reset := time.Duration(5-i%5) * time.Second
			m.RecordResponse(time.Duration(i)*time.Second, 1, limits.Status{HasLeft: true, Left: left, Limit: 60, Reset: reset})
		}
		now := 11 * time.Second
		m.RecordResponse(now, 1, limits.Status{Refused: true, HasLeft: true, Limit: 60, Reset: 4 * time.Second})
		if got := m.Explain(now).Limit.Per; got != want {
			t.Errorf("with %v left after the end, the limit is for %v, want %v", leftAfterEnd, got, want)
		}
	}
}
