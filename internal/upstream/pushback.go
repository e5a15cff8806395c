package upstream

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// A pushback is kept in one word, so that no lock is needed. The upper bits hold the time at
// which it was seen, in milliseconds; the lower 16 hold its length in milliseconds.
const pushedShift = 16

func pack(seen, d time.Duration) int64 {
	return int64(seen/time.Millisecond)<<pushedShift | int64((d+time.Millisecond-1)/time.Millisecond)
}

func unpack(chain int64) (seen, until time.Duration) {
	seen = time.Duration(chain>>pushedShift) * time.Millisecond
	return seen, seen + time.Duration(chain&(1<<pushedShift-1))*time.Millisecond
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
		if old != 0 && now-seen <= model.PushbackTTL && until > now+d || e.pushed.CompareAndSwap(old, next) {
			return
		}
	}
}

// A quota error is shared with other members only if no attempt succeeds for quotaConfirmPeriod and
// at least minQuotaErrors attempts have received it. If no attempt has ever succeeded, one is
// enough.
const (
	quotaConfirmPeriod = 2 * time.Second
	minQuotaErrors     = 5
)

// quota is a pushback that blames the caller's quota, not the endpoint. It may concern one
// customer while all others are served.
type quota struct {
	seen, until time.Duration
	ok          uint64 // Endpoint.successes at the time it was seen
	met         int    // attempts that have received it since
}

// OverQuota is PushedBack for a response that blames the caller's quota. Other members learn of it
// only if no attempt succeeds in the following two seconds.
func (e *Endpoint) OverQuota(now, d time.Duration) {
	if e == nil || d <= 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if ok := e.successes(); e.quota == nil || e.quota.until <= now || e.quota.ok != ok {
		e.quota = &quota{seen: now, until: now, ok: ok}
	}
	e.quota.met++
	e.quota.until = max(e.quota.until, now+min(d, model.MaxPushback))
}

// successes returns how many attempts have succeeded. The caller must hold mu.
func (e *Endpoint) successes() uint64 {
	e.collectPresent()
	return e.sums.attempts.OK
}

// confirmQuota turns a quota error into a shared pushback if it appears to affect all attempts. The
// caller must hold mu.
func (e *Endpoint) confirmQuota(now time.Duration) {
	if q := e.quota; q != nil && now-q.seen >= quotaConfirmPeriod {
		if e.successes() == q.ok && (q.met >= minQuotaErrors || q.ok == 0) {
			e.PushedBack(now, q.until-now)
		}
		e.quota = nil
	}
}

// pushback returns the pushback to share with other members, if there is one.
func (e *Endpoint) pushback(now time.Duration) model.Pushback {
	chain := e.pushed.Load()
	seen, until := unpack(chain)
	if chain == 0 || now-seen > model.PushbackTTL || until <= now {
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
		if a.AdmitRatio < model.AdmitAll || a.RetryMode() == coord.RetryNone {
			continue
		}
		if l := a.Pushback(now); !found || l < left || l == left && a.FailingMembers < failing {
			found, left, failing = true, l, a.FailingMembers
		}
	}
	return left, failing
}
