package ratelimit

import (
	"cmp"
	"strings"

	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
)

// combined parses a line of the RateLimit header: "default";r=50;t=30, or limit=100, remaining=50,
// reset=30.
func (r *reader) combined(family, line string) {
	for item, rest := cut(line, ','); item != "" || rest != ""; item, rest = cut(rest, ',') {
		name, params := cut(item, ';')
		if _, ok := count(name); ok && params == "" { // some servers send only the limit
			r.set(r.limit(Limit{family: family}), limit, name)
			continue
		}
		if key, v, ok := strings.Cut(name, "="); ok && !strings.HasPrefix(name, `"`) {
			if f, _, _, ok := cutField(strings.Trim(key, " ")); ok {
				r.set(r.limit(Limit{family: family}), f, v)
			}
			continue
		}
		l := r.limit(Limit{family: family, name: unquote(name)})
		for p, rest := cut(params, ';'); p != "" || rest != ""; p, rest = cut(rest, ';') {
			switch key, v, _ := strings.Cut(p, "="); key {
			case "r", "a":
				r.set(l, remaining, v)
			case "t", "w":
				r.set(l, resetAfter, v)
			}
		}
	}
}

// policy parses a line of the RateLimit-Policy header: "default";q=100;w=60, or 100;w=60. The
// RateLimit-Limit header may also have such entries after the limit.
func (r *reader) policy(family, line string) {
	for item, rest := cut(line, ','); item != "" || rest != ""; item, rest = cut(rest, ',') {
		name, params := cut(item, ';')
		l := Limit{family: family, Left: -1, Reset: -1}
		if n, ok := count(name); ok {
			l.Count = n
		} else {
			l.name = unquote(name)
		}
		for p, rest := cut(params, ';'); p != "" || rest != ""; p, rest = cut(rest, ';') {
			switch key, v, _ := strings.Cut(p, "="); key {
			case "q":
				l.Count, _ = count(v)
			case "w":
				n, _ := retryafter.Seconds(v)
				l.Window = retryafter.Duration(n)
			case "qu":
				l.Unit = unquote(v)
			}
		}
		if (l.Window > 0 || l.name != "") && r.np < len(r.policies) {
			r.policies[r.np] = l
			r.np++
		}
	}
}

// mergePolicies completes each limit from its policy. A policy without a matching limit becomes a
// limit.
func (r *reader) mergePolicies() {
	limits := r.limits[:r.n]
	for _, p := range r.policies[:r.np] {
		found := false
		for i := range limits {
			l := &limits[i]
			sameName := strings.EqualFold(l.family, p.family) && strings.EqualFold(l.name, p.name)
			// A policy without a name is matched by its count.
			if sameName && (p.name != "" || l.Count == p.Count) {
				found = true
				l.Count = cmp.Or(p.Count, l.Count)
				l.Window = cmp.Or(p.Window, l.Window)
				if l.Unit == "" {
					l.Unit = p.Unit
				}
			}
		}
		if !found && r.n < len(r.limits) {
			r.limits[r.n] = p
			r.n++
		}
	}
}

// cut splits a list at the first separator outside quotes, and trims the first part.
func cut(s string, at byte) (first, rest string) {
	quoted := false
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '\\' && quoted:
			i++
		case s[i] == '"':
			quoted = !quoted
		case s[i] == at && !quoted:
			return strings.Trim(s[:i], " \t"), s[i+1:]
		}
	}
	return strings.Trim(s, " \t"), ""
}

func unquote(s string) string { return strings.Trim(s, `" `) }
