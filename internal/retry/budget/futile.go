package budget

import (
	"sync/atomic"
	"time"
)

const (
	futileFrom = 12               // retries in vain, more than successful ones make up for
	makesUp    = 5                // retries in vain for which one makes up that succeeds
	stillTried = 1. / 16          // of the retries that go all the same, to find out when they help again
	futileFor  = 30 * time.Second // after the last one in vain
)

// futility finds out that calls which have timed out do so again, while others succeed. Then it is these requests that take too
// long. The server works on each attempt to its end, so a few of them, sent five times, leave it no time for the others.
type futility struct {
	at    atomic.Int64 // when a retry last timed out like the attempt before
	vain  atomic.Int32 // how many have
	fresh atomic.Bool  // no call has succeeded since then
}

// again takes in a retry that has timed out like the attempt before it.
func (f *futility) again(now time.Duration) {
	if now-time.Duration(f.at.Swap(int64(now))) > futileFor {
		f.vain.Store(0)
	}
	if !f.fresh.Swap(true) {
		f.vain.Store(min(f.vain.Load()+1, futileFrom+2*makesUp))
	}
}

// succeeded takes in a success, which may be that of a retry after a timeout.
func (f *futility) succeeded(retry bool) {
	if f.fresh.Load() {
		f.fresh.Store(false)
	}
	if retry {
		f.vain.Store(max(f.vain.Load()-makesUp, 0))
	}
}

// bars reports whether there is no retry after a timeout. coin is uniform in [0, 1).
func (f *futility) bars(now time.Duration, coin float64) bool {
	return f.vain.Load() >= futileFrom && now-time.Duration(f.at.Load()) <= futileFor && coin >= stillTried
}
