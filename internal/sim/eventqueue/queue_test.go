package eventqueue

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

type event = Event[struct{}]

// sorted is the reference implementation: a sorted list.
type sorted []event

func (q *sorted) push(e event) {
	*q = append(*q, e)
	slices.SortFunc(*q, func(a, b event) int {
		if a.before(&b) {
			return -1
		}
		return 1
	})
}

func (q *sorted) pop() event {
	e := (*q)[0]
	*q = (*q)[1:]
	return e
}

// TestQueue checks that events come out in the order of their times, and those with the same time
// in the order in which they were scheduled.
func TestQueue(t *testing.T) {
	t.Parallel()
	property.Check(t, func(t *rapid.T) {
		keep(t, rapid.SliceOfN(rapid.Int64Range(-1, 20), 0, 200).Draw(t, "instants; -1 takes one out"))
	})
	rng := rand.New(rand.NewPCG(1, 1))
	var long []int64
	for range 3000 {
		long = append(long, rng.Int64N(1000)-300) // grows to some 1,200
	}
	keep(t, long)
}

// keep adds an event for each time to both queues. For a negative time it takes one out.
func keep(t interface{ Fatalf(string, ...any) }, instants []int64) {
	var heap Queue[struct{}]
	var list sorted
	n := uint64(0)
	pop := func() {
		want := list.pop()
		if early, ok := heap.Take(want.At - 1); ok {
			t.Fatalf("event %d at %v before its time", early.N, early.At)
		}
		if got, _ := heap.Take(want.At); got != want {
			t.Fatalf("event %d at %v, want %d at %v", got.N, got.At, want.N, want.At)
		}
	}
	for _, at := range instants {
		if at < 0 {
			if len(list) > 0 {
				pop()
			}
			continue
		}
		n++
		e := event{At: time.Duration(at), N: n}
		heap.Add(e)
		list.push(e)
	}
	for len(list) > 0 {
		pop()
	}
	if e, ok := heap.Take(time.Hour); ok {
		t.Fatalf("event %d is left", e.N)
	}
}
