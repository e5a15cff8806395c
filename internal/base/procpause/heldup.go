package procpause

import (
	"slices"
	"sync"
	"time"
)

// delays are the times for which this process was held up, as by a lack of CPU. What was due then seems to have taken long,
// whoever was asked for it.
type delays struct {
	mu  sync.Mutex
	all []delay // each is longer than those after it
}

type delay struct{ at, by time.Duration }

var heldUp delays

// The times of delays.
const (
	LongAgo = 10 * time.Second      // how long one is remembered
	slight  = 10 * time.Millisecond // a shorter one is nothing
)

// Late notes that something which was due in this process came late by so much.
func Late(now, by time.Duration) {
	if by >= slight {
		heldUp.add(now, by)
	}
}

func (d *delays) add(now, by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(slices.DeleteFunc(d.all, func(x delay) bool { return x.by <= by || !x.counts(now, LongAgo) }), delay{now, by})
}

// HeldUp returns the longest delay that Late was told of within the last time, which is LongAgo at most.
func HeldUp(now, within time.Duration) time.Duration { return heldUp.longest(now, within) }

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
