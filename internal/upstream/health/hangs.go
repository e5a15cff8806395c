package health

import (
	"math"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
)

const (
	hangsFrom = 5 * time.Second  // callers who leave sooner are in haste
	briefRow  = 3                // attempts in a row that fail by themselves, or whose callers are in haste, and so show that others will
	cutHolds  = 10 * time.Minute // how long a timeout is remembered of which nobody has told
)

// hangs is how attempts without any timeout have ended that got no good answer.
type hangs struct {
	mu         sync.Mutex
	brief      int           // in a row; see briefRow
	at         time.Duration // when the last one ended
	cut, cutAt time.Duration // after how long one has timed out all the same, and when; 0: none has
}

// missed takes in such an attempt. left says that its caller has gone.
func (r *Record) missed(now, took time.Duration, left, timedOut bool) {
	h := syncutil.LoadOrInit(&r.hangs)
	h.mu.Lock()
	defer h.mu.Unlock()
	if r.GivenUp.AnsweredWithin(now-h.at, now) {
		h.brief = 0
	}
	if h.brief, h.at = h.brief+1, now; left && took >= hangsFrom {
		h.brief = 0
	}
	if timedOut && !left && !r.Unreached() {
		h.cut, h.cutAt = took, now
	}
}

// Hangs returns for how long an attempt without any timeout would go on if it got no answer, by what became of others. The function that
// makes it may have a timeout of its own. It is 0 while such attempts end soon anyway.
func (r *Record) Hangs() time.Duration {
	h, now := r.hangs.Load(), clock.Now()
	if h == nil {
		return math.MaxInt64
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.brief >= briefRow && !r.GivenUp.AnsweredWithin(now-h.at, now):
		return 0
	case h.cut > 0 && now-h.cutAt < cutHolds:
		return h.cut
	}
	return math.MaxInt64
}
