package limiter

import (
	"time"
)

const (
	often = 100 * time.Microsecond // calls that come sooner after another one are only counted while all is well
	hangs = 2                      // times the patience of callers after which a call that is still under way is given up
	keeps = 256                    // calls for which memory is kept
	most  = 1<<16 - 1              // calls under way that a Sent can tell
)

// call is a call under way.
type call struct {
	at             time.Duration
	ended, counted bool
}

// Sent is a call under way. The zero Sent counts nothing. It fits into a register: its number, which is 0 if it is only counted,
// and in the last bits how many calls were under way when it was sent, itself included.
type Sent uint64

func sent(number uint64, n int) Sent { return Sent(number<<16 | uint64(min(max(n, 1), most))) }
func (s Sent) number() uint64        { return uint64(s >> 16) }
func (s Sent) n() int                { return int(s & most) }

// Counted is the part of Enter for calls that are only counted. It returns false if Enter must be asked.
func (w *Window) Counted(now time.Duration) (s Sent, ok bool) {
	if !w.calm.Load() || now-time.Duration(w.looked.Load()) >= often {
		return 0, false
	}
	return sent(0, int(uint32(w.counts.Add(1<<32+1)))), true
}

// Calm reports whether all is well.
func (w *Window) Calm() bool { return w.calm.Load() }

// EndedWell is the part of End for calls that were only counted, and have ended soon. It returns false if End must be told.
func (w *Window) EndedWell(s Sent, took time.Duration) bool {
	if s.number() != 0 {
		return false
	}
	if s == 0 {
		return true
	}
	if took > time.Duration(w.fine.Load()) {
		return false
	}
	w.counts.Add(^uint64(0))
	return true
}

// counted returns how many calls are under way that were only counted.
func (w *Window) counted() int {
	n := int(uint32(w.counts.Load()))
	w.given = min(w.given, n)
	return n - w.given
}

// add adds a call that is sent while n are under way, itself included.
func (w *Window) add(now time.Duration, n int) Sent {
	if live := len(w.open) - w.head; len(w.open) == cap(w.open) && live <= w.head { // make room at the end
		if most := max(live, keeps); cap(w.open) > 8*most {
			w.open, w.head = append(make([]call, 0, 2*most), w.open[w.head:]...), 0
		} else {
			w.open, w.head = w.open[:copy(w.open, w.open[w.head:])], 0
		}
	}
	w.open = append(w.open, call{at: now})
	return sent(w.first+uint64(len(w.open)-w.head)-1, n)
}

func (w *Window) at(s Sent) *call { return &w.open[w.head+int(s.number()-w.first)] }

func (w *Window) end(s Sent) {
	if s.number() < w.first {
		return
	}
	if c := w.at(s); !c.ended {
		c.ended = true
		w.under--
	}
	for w.head < len(w.open) && w.open[w.head].ended {
		w.drop(1)
	}
}

// overtake forgets the calls that were sent before one that has been answered.
func (w *Window) overtake(s Sent) {
	if s.number() <= w.first {
		return
	}
	n := int(s.number() - w.first)
	for i := w.head; i < w.head+n; i++ {
		if !w.open[i].ended {
			w.under--
		}
	}
	w.drop(n)
}

// forget gives up calls that hang for much longer than callers are said to wait: theirs have no timeout. If such calls counted,
// they could fill the window for ever.
func (w *Window) forget(now time.Duration) {
	for w.head < len(w.open) && now-w.open[w.head].at > hangs*w.patience {
		if !w.open[w.head].ended {
			w.under--
		}
		w.drop(1)
	}
	if !w.calm.Load() && now-w.ceased > hangs*w.patience {
		w.given = int(uint32(w.counts.Load()))
	}
}

func (w *Window) drop(n int) {
	w.first += uint64(n)
	if w.head += n; w.head == len(w.open) {
		if w.open, w.head = w.open[:0], 0; cap(w.open) > keeps {
			w.open = nil
		}
	}
}
