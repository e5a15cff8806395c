package ratelimit

import (
	"cmp"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
)

// Wanted describes the limit to look for.
type Wanted struct {
	Unit   string        // what is counted, or the name of a policy; "" means requests
	Count  float64       // 0 if unknown
	Window time.Duration // 0 if unknown
}

// Read returns the wanted limit from a response's headers, or false if they do not describe it. If
// several limits match, Read returns the one with the same numbers, or else the one with the
// smallest remaining fraction. It ignores a cached response, whose headers are stale.
func Read(h map[string][]string, w Wanted, now time.Time) (Limit, bool) {
	if len(h) == 0 || Cached(h) {
		return Limit{}, false
	}
	r := reader{now: now}
	for name, lines := range h {
		if family, rest, ok := cutName(name); ok {
			if !r.dated {
				r.now = retryafter.ServerTime(h, now)
				r.dated = true
			}
			r.header(family, rest, lines)
		}
	}
	if r.n+r.np == 0 {
		return Limit{}, false
	}
	r.mergePolicies()
	return r.best(w)
}

// Cached reports whether a response comes from a cache.
func Cached(h map[string][]string) bool {
	value := retryafter.Header(h, "Age", "age")
	if value == "" {
		return false
	}
	age, ok := retryafter.Seconds(strings.Trim(value, " \t"))
	return ok && age > 0
}

// Resource returns the name of the provider's limit that a response concerns, as GitHub and Discord
// send it, or "".
func Resource(h map[string][]string) string {
	return cmp.Or(retryafter.Header(h, "X-Ratelimit-Resource", "x-ratelimit-resource"), retryafter.Header(h, "X-Ratelimit-Bucket", "x-ratelimit-bucket"))
}

// amazonFamily is the header prefix of a provider that sends only its limit, which is per second.
const amazonFamily = "x-amzn-ratelimit"

// anthropicFamily is the header prefix of a provider whose limits are per minute and refill
// continuously. Only its documentation states that.
const anthropicFamily = "anthropic-ratelimit"

// reader collects the limits in a response's headers. It has space for more limits than any server
// is known to send, and ignores further ones.
type reader struct {
	now      time.Time
	dated    bool // now has been corrected to the server's clock, if that is known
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
			// Its resets are whole seconds, which hide how fast a large limit refills.
			if strings.EqualFold(family, anthropicFamily) {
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

// limit finds or adds the limit with the same names and line as like. It returns nil if there is no
// space left.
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

// set sets a field of a limit. It ignores values that cannot be parsed.
func (r *reader) set(l *Limit, f field, v string) {
	if l == nil {
		return
	}
	n, isCount := count(v)
	switch {
	case f == reset:
		if d, fills, ok := parseReset(v, r.now); ok && !l.exact {
			l.Reset = d
			l.Fills = fills || strings.EqualFold(l.family, anthropicFamily)
		}
	case !isCount:
	case f == limit:
		l.Count = n
	case f == remaining:
		l.Left = n
	case f == used:
		l.used = n
	case f == resetAfter:
		l.Reset = retryafter.Duration(n)
		l.Fills = false
		l.exact = true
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

// complete derives missing fields from the other headers of the same limit.
func (l *Limit) complete() {
	if l.Count == 0 && l.Left >= 0 {
		l.Count = l.Left + l.used // some servers send the usage instead of the limit
	}
	l.Window = max(l.Window, l.length)
	if l.refill > 0 && l.length > 0 {
		l.Burst = l.Count
		l.Count = l.refill
		l.Fills = true
	}
}

// best returns the limit that best matches the wanted one.
func (r *reader) best(w Wanted) (Limit, bool) {
	var best *Limit
	for i := range r.limits[:r.n] {
		l := &r.limits[i]
		l.complete()
		if l.Count == 0 && l.Left < 0 || !l.hasUnit(w) {
			continue
		}
		if best == nil || l.before(best, w) {
			best = l
		}
	}
	if best == nil {
		return Limit{}, false
	}
	if project := r.lowerForProject(best); project != nil && !best.equals(w) {
		return *project, true
	}
	for _, l := range r.limits[:r.n] { // one header may have the window length, and another its end
		if l.hasUnit(w) && l.Count == best.Count && l.Left == best.Left {
			best.Window = max(best.Window, l.Window)
			if l.Reset > best.Reset {
				best.Reset, best.Fills = l.Reset, l.Fills
			}
		}
	}
	return *best, true
}

// lowerForProject returns the limit of an OpenAI project if it is below that of the account, or else nil.
// A call counts towards both. The choice ignores what is left, so that it is the same in each response.
func (r *reader) lowerForProject(account *Limit) *Limit {
	if !strings.EqualFold(account.Unit, "tokens") {
		return nil
	}
	for i := range r.limits[:r.n] {
		l := &r.limits[i]
		if strings.EqualFold(l.Unit, "project-tokens") && l.Count > 0 && l.Count < account.Count {
			return l
		}
	}
	return nil
}
