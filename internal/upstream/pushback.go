package upstream

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// A pushback is kept in one word, so that no lock is needed. The upper bits hold the time at
// which it was seen, in milliseconds; the lower 16 hold its length in milliseconds.
const pushedShift = 16

func pack(seen, d time.Duration) int64 {
	return int64(seen/time.Millisecond)<<pushedShift | int64((d+time.Millisecond-1)/time.Millisecond)
}

func unpack(word int64) (seen, until time.Duration) {
	seen = time.Duration(word>>pushedShift) * time.Millisecond
	return seen, seen + time.Duration(word&(1<<pushedShift-1))*time.Millisecond
}

// PushedBack records that an attempt came back with a request to send no retries for d, of
// which at most MaxPushback counts. Of several such requests it keeps the one that ends last,
// until that is too old to be shared with others.
func (e *Endpoint) PushedBack(now, d time.Duration) {
	if e == nil || d <= 0 {
		return
	}
	d = min(d, model.MaxPushback)
	next := pack(now, d)
	for {
		old := e.pushed.Load()
		seen, until := unpack(old)
		fresh := old != 0 && now-seen <= model.PushbackTTL
		if fresh && until > now+d {
			return
		}
		if e.pushed.CompareAndSwap(old, next) {
			return
		}
	}
}

// pushback returns the pushback to share with other members, if there is one.
func (e *Endpoint) pushback(now time.Duration) model.Pushback {
	word := e.pushed.Load()
	seen, until := unpack(word)
	if word == 0 || now-seen > model.PushbackTTL || until <= now {
		return model.Pushback{}
	}
	return model.Pushback{Left: until - now, Ago: max(now-seen, 0)}
}

// Pushback returns how long retries to the service must wait, and how many members are failing,
// at the endpoint that accepts retries soonest. Like Mode it is for callers that do not say
// which endpoint they will use.
func (s *Service) Pushback(now time.Duration) (left time.Duration, failing int) {
	found := false
	for _, e := range *s.endpoints.Load() {
		a := e.advice.Load()
		if a.AdmitRatio < model.AdmitAll || a.RetryMode() == inspect.RetryNone {
			continue
		}
		l := a.Pushback(now)
		better := l < left || l == left && a.FailingMembers < failing
		if !found || better {
			found = true
			left = l
			failing = a.FailingMembers
		}
	}
	return left, failing
}
