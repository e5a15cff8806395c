package evidence

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

func TestWhenFastResponsesLowerTheLatency(t *testing.T) {
	const fast, slow = 10 * time.Millisecond, 3 * time.Second
	for _, tc := range []struct {
		name      string
		responses int
		gap       time.Duration
		slowEvery int // One in this many responses is slow, unless it is 0.
		want      time.Duration
	}{
		{"after four minutes", 240, time.Second, 0, fast},
		{"not before", 239, time.Second, 0, slow},
		{"after 65 rare ones", 65, time.Hour, 0, fast},
		{"not after fewer", 64, time.Hour, 0, slow},
		{"not while some are slow", 1000, time.Second, 200, slow},
	} {
		var r Record
		now := time.Hour
		respond := func(took time.Duration) {
			r.Add(now, model.Success, 0)
			r.SetLastLatency(took)
		}
		r.AddLatency(slow)
		respond(slow)
		for n := 1; n <= tc.responses; n++ {
			now += tc.gap
			if tc.slowEvery > 0 && n%tc.slowEvery == 0 {
				respond(slow)
			} else {
				respond(fast)
			}
		}
		if r.Tail() != tc.want || r.Latency() != tc.want {
			t.Errorf("%s: the tail is %v and the median %v, want %v", tc.name, r.Tail(), r.Latency(), tc.want)
		}
	}
}
