package evidence

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// histories is a table of events at an endpoint, each with the result that they should have.
type histories[T comparable] []struct {
	name   string
	events func(*Record)
	want   T
}

// check applies each history to a new Record, and compares the result.
func (table histories[T]) check(t *testing.T, result func(*Record) T) {
	t.Helper()
	for _, tc := range table {
		r := new(Record)
		tc.events(r)
		if got := result(r); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

func nothing(*Record) {}

// succeed records an instant success at each of the given times; see at.
func succeed(r *Record, times ...int) {
	for _, ms := range times {
		r.EndRun(at(ms), at(ms))
		r.Add(at(ms), model.Success, 0)
	}
}

func fail(r *Record, ms, n int) {
	for range n {
		r.Add(at(ms), model.Failure, 0)
	}
}

func setLatency(r *Record, d time.Duration) {
	for range 200 {
		r.AddLatency(d)
	}
}
