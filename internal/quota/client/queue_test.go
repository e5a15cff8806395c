package client

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// TestFindAgreesWithAScan lets calls join, pass each other and leave in any order.
func TestFindAgreesWithAScan(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var q waitQueue
		for range 30 {
			q.join(0, &Request{MaxWait: time.Duration(rapid.IntRange(1, 5).Draw(t, "wait")), Resumes: rapid.Bool().Draw(t, "resumes")})
			if at := rapid.IntRange(0, 2*q.len()).Draw(t, "leaves"); at < q.len() {
				q.drop(at)
			}
			for id := range q.last + 2 {
				want := slices.IndexFunc(q.calls, func(c queuedCall) bool { return c.id == id })
				if at, found := q.find(id); found != (want >= 0) || found && at != want {
					t.Fatalf("find(%d) = %d, %v in %v", id, at, found, q.calls)
				}
			}
		}
	})
}

// BenchmarkDrainQueue looks for each call after its admission, as returning its cost does.
func BenchmarkDrainQueue(b *testing.B) {
	for b.Loop() {
		var q waitQueue
		for range 10_000 {
			q.join(0, &Request{Cost: 1})
		}
		for id := range q.last {
			q.drop(0)
			q.find(id + 1)
		}
	}
}
