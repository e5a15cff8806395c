package evidence

import (
	"math"
	"testing"
	"time"
)

func TestExpectedHang(t *testing.T) {
	const s, unbounded = time.Second, math.MaxInt64
	failFast := func(r *Record, times ...int) {
		for _, ms := range times {
			r.AddUntimedFailure(at(ms), time.Millisecond, false, false)
		}
	}
	histories[time.Duration]{
		{"no evidence", nothing, unbounded},
		{"two attempts end soon", func(r *Record) { failFast(r, 1, 2) }, unbounded},
		{"three do", func(r *Record) { succeed(r, 0); failFast(r, 1, 2, 3) }, 0},
		{"a success between them", func(r *Record) { failFast(r, 1, 2); succeed(r, 3); failFast(r, 4) }, unbounded},
		{"a success after them", func(r *Record) { failFast(r, 1, 2, 3); succeed(r, 4) }, unbounded},
		{"the third caller leaves soon", func(r *Record) { failFast(r, 1, 2); r.AddUntimedFailure(at(3), 4*s, true, false) }, 0},
		{"it leaves after 5 s", func(r *Record) { failFast(r, 1, 2); r.AddUntimedFailure(at(3), 5*s, true, true) }, unbounded},
		{"the third ends by itself", func(r *Record) { failFast(r, 1, 2); r.AddUntimedFailure(at(3), 5*s, false, false) }, 0},
		{"the function has its own timeout", func(r *Record) { r.AddUntimedFailure(at(1), 7*s, false, true) }, 7 * s},
		{"that was ten minutes ago", func(r *Record) { r.AddUntimedFailure(at(0), 7*s, false, true) }, unbounded},
		{"only its dial has timed out", func(r *Record) { r.Reached(at(1), false); r.AddUntimedFailure(at(1), 7*s, false, true) }, unbounded},
	}.check(t, func(r *Record) time.Duration { return r.ExpectedHang(at(600_000)) })
}
