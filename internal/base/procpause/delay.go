package procpause

import (
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// delays records scheduling delays of this process, for example from a lack of CPU. A call that was
// due during such a delay appears slow, whichever endpoint it went to.
type delays struct {
	mu  sync.Mutex
	all []delay // oldest first; each is longer than those after it
}

type delay struct{ at, by time.Duration }

var processDelays delays

// DelayMemory is how long a delay is remembered.
const DelayMemory = 10 * time.Second

// minDelay is the shortest delay that is recorded.
const minDelay = 10 * time.Millisecond

// RecordDelay records that an event in this process ran late by the given time.
func RecordDelay(now, by time.Duration) {
	if now < clock.MinRealTime {
		return // Virtual time starts again with each test, so the delay would recur in later ones.
	}
	if by >= minDelay {
		processDelays.add(now, by)
	}
}

func (d *delays) add(now, by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(slices.DeleteFunc(d.all, func(x delay) bool { return x.by <= by || !x.counts(now, DelayMemory) }), delay{now, by})
}

// LongestDelay returns the longest delay that was recorded within the given time, which must not
// exceed DelayMemory.
func LongestDelay(now, within time.Duration) time.Duration { return processDelays.longest(now, within) }

func (d *delays) longest(now, since time.Duration) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, x := range d.all {
		if x.counts(now, since) {
			return x.by
		}
	}
	return 0
}

func (x delay) counts(now, since time.Duration) bool { return x.at <= now && now-x.at < since }
