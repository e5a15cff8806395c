package ratelimit

import (
	"cmp"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
)

// Wanted is the limit that somebody asks about.
type Wanted struct {
	Unit   string        // what is counted, or the name of a policy; "": requests
	Count  float64       // 0: unknown
	Window time.Duration // 0: unknown
}

// Read reads what a response says about a limit, and returns false if it says nothing. If it tells of several that may be meant, Read
// returns that with the same numbers, or else the one of which the least is left. A response from a cache says nothing, since it tells
// what was left when it was stored.
func Read(h map[string][]string, w Wanted, now time.Time) (Limit, bool) {
	if Cached(h) {
		return Limit{}, false
	}
	r := reader{now: now}
	for name, lines := range h {
		if family, rest, ok := cutName(name); ok {
			if !r.dated {
				r.now, r.dated = retryafter.ServerTime(h, now), true
			}
			r.header(family, rest, lines)
		}
	}
	if r.n+r.np == 0 {
		return Limit{}, false
	}
	r.match()
	return r.best(w)
}

// Cached reports whether a response comes from a cache.
func Cached(h map[string][]string) bool {
	age, ok := retryafter.Seconds(strings.Trim(retryafter.Header(h, "Age", "age"), " \t"))
	return ok && age > 0
}

// Resource returns which of a vendor's limits a response is about, as GitHub and Discord name it, or nothing.
func Resource(h map[string][]string) string {
	return cmp.Or(retryafter.Header(h, "X-Ratelimit-Resource", "x-ratelimit-resource"), retryafter.Header(h, "X-Ratelimit-Bucket", "x-ratelimit-bucket"))
}

// amazonFamily is that of a vendor who tells only its limit, and for a second.
const amazonFamily = "x-amzn-ratelimit"

// anthropicFamily is that of a vendor whose documentation says what its headers do not: limits are for a minute, and fill all the time.
const anthropicFamily = "anthropic-ratelimit"

// reader gathers what the headers of a response say. It has room for more limits than any server is known to tell of, and ignores
// what goes beyond.
type reader struct {
	now      time.Time
	dated    bool // now is by the server's clock, if that is known
	limits   [16]Limit
	policies [16]Limit
	n, np    int
}

func (r *reader) header(family, rest string, lines []string) {
	for i, line := range lines {
		switch {
		case rest == "":
			r.combined(family, line)
		case strings.EqualFold(rest, "policy"):
			r.policy(family, line)
		default:
			f, unit, per, ok := cutField(rest)
			if !ok {
				return
			}
			if strings.EqualFold(family, anthropicFamily) { // their resets are whole seconds, which hide how fast a large limit fills
				per = time.Minute
			} else if strings.EqualFold(family, amazonFamily) {
				per = time.Second
			}
			first, others := cut(line, ',')
			v, params := cut(first, ';')
			r.set(r.limit(Limit{family: family, Unit: unit, Window: per, line: i}), f, v)
			if f == limit {
				if params != "" {
					r.policy(family, first)
				}
				r.policy(family, others)
			}
		}
	}
}

// limit returns the limit with the names and the line of l, or nil if there is no room for it.
func (r *reader) limit(like Limit) *Limit {
	for i := range r.limits[:r.n] {
		l := &r.limits[i]
		if l.line == like.line && l.Window == like.Window && l.name == like.name && strings.EqualFold(l.Unit, like.Unit) && strings.EqualFold(l.family, like.family) {
			return l
		}
	}
	if r.n == len(r.limits) {
		return nil
	}
	like.Left, like.Reset = -1, -1
	r.limits[r.n] = like
	r.n++
	return &r.limits[r.n-1]
}

// set sets a field of a limit. What cannot be read changes nothing.
func (r *reader) set(l *Limit, f field, v string) {
	if l == nil {
		return
	}
	n, isCount := count(v)
	switch {
	case f == reset:
		if d, fills, ok := until(v, r.now); ok && !l.exact {
			l.Reset, l.Fills = d, fills || strings.EqualFold(l.family, anthropicFamily)
		}
	case !isCount:
	case f == limit:
		l.Count = n
	case f == remaining:
		l.Left = n
	case f == used:
		l.used = n
	case f == resetAfter:
		l.Reset, l.Fills, l.exact = retryafter.Duration(n), false, true
	case f == window:
		l.length = retryafter.Duration(n)
	case f == windowMS:
		l.length = retryafter.Duration(n / 1e3)
	case f == refill:
		l.refill = n
	case f == refillEach:
		l.refill, l.length = n, time.Second
	}
}

// complete adds what follows from other headers about the same limit.
func (l *Limit) complete() {
	if l.Count == 0 && l.Left >= 0 {
		l.Count = l.Left + l.used // some tell what is used, and not the limit
	}
	l.Window = max(l.Window, l.length)
	if l.refill > 0 && l.length > 0 {
		l.Burst, l.Count, l.Fills = l.Count, l.refill, true
	}
}

// best returns the limit that is wanted.
func (r *reader) best(w Wanted) (Limit, bool) {
	var best *Limit
	for i := range r.limits[:r.n] {
		l := &r.limits[i]
		l.complete()
		if l.Count == 0 && l.Left < 0 || !l.is(w) {
			continue
		}
		if best == nil || l.before(best, w) {
			best = l
		}
	}
	if best == nil {
		return Limit{}, false
	}
	for _, l := range r.limits[:r.n] { // one header may name the window, and another one tell when it ends
		if l.is(w) && l.Count == best.Count && l.Left == best.Left {
			best.Window = max(best.Window, l.Window)
			if l.Reset > best.Reset {
				best.Reset, best.Fills = l.Reset, l.Fills
			}
		}
	}
	return *best, true
}
