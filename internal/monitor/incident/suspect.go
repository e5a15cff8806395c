package incident

import (
	"net/netip"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
)

const (
	// maxStartCorrection is by how much later reports can differ from the first start without replacing it.
	// A larger difference means that the first report came from a wrong clock.
	maxStartCorrection = time.Minute
	// rewordAfter is the longest time for which another cause must be reported before it is shown.
	rewordAfter = 15 * time.Second
)

// Key identifies the culprit of a root cause.
type Key struct {
	kind                      inspect.CulpritKind
	service, endpoint, member string
}

// KeyOf returns the key of a root cause.
func KeyOf(c *inspect.RootCause) Key {
	k := Key{kind: c.Kind, service: c.Service, endpoint: c.Endpoint, member: c.Member}
	if c.Kind == inspect.CulpritNetworkPath && c.Member != "" {
		k.service = "" // One member can lose several services.
	}
	return k
}

// suspect is the state of a root cause that is current, or lately was.
type suspect struct {
	latest inspect.RootCause // as last shown
	total  inspect.RootCause // with all programs that it has affected

	current   time.Time // when it was last current
	isCurrent bool
	shown     time.Duration // for how long it has been current
	affecting time.Duration // for how much of that calls have failed or waited

	notBefore, appeared   time.Time // the bounds of its start
	causeFrom, causeUntil time.Time // when the cause in latest was first and last reported

	maskedFrom, maskedUntil time.Time // when a later fault at a dependency has made the calls to its service fail
}

func newSuspect(now time.Time, c *inspect.RootCause) *suspect {
	return &suspect{latest: *c, appeared: now, causeFrom: now, causeUntil: now}
}

// observe takes the root cause as the members report it now, and returns it as it is to be shown.
func (s *suspect) observe(now time.Time, took time.Duration, reported *inspect.RootCause) inspect.RootCause {
	c := *reported
	// Only direct callers report a cause. The start that others give can be that of an earlier fault on the way.
	replacesHearsay := s.latest.Cause == "" && c.Cause != ""
	onlyHearsayIsLeft := s.latest.Cause != "" && c.Cause == ""
	correctsClock := c.Since.Sub(s.latest.Since).Abs() > maxStartCorrection && !onlyHearsayIsLeft
	if !replacesHearsay && !correctsClock {
		c.Since = s.latest.Since
	}
	c.Cause = s.steadyCause(now, c.Cause)
	c.Says = culprit.Sentence(&c)
	s.latest = c
	s.total = culprit.Union(&c, &s.total)
	s.isCurrent = true
	s.current = now
	s.shown += took
	if len(c.Affected) > 0 {
		s.affecting += took
	}
	return c
}

// noteMasking notes whether one of the current root causes has begun later, and hides the end of this one.
func (s *suspect) noteMasking(now time.Time, causes []inspect.RootCause) {
	for i := range causes {
		c := &causes[i]
		from := c.Since.Add(-distinctStarts) // Calls can hang for a while before the first of them fails.
		beganMeanwhile := from.After(s.start()) && c.Since.Before(s.current)
		if beganMeanwhile && c.Service != s.latest.Service && leadsThrough(c, s.latest.Service) {
			s.maskedFrom = from
			s.maskedUntil = now
		}
	}
}

// joinSuspects returns the state of a root cause that has been current in two periods.
func joinSuspects(first, second *suspect) *suspect {
	if second.current.Before(first.current) {
		first, second = second, first
	}
	s := *second
	s.total = culprit.Union(&second.total, &first.total)
	s.shown += first.shown
	s.affecting += first.affecting
	s.latest.Since = first.latest.Since
	s.notBefore = first.notBefore
	s.appeared = first.appeared
	return &s
}

// start returns when its fault began, as far as the reports of other clocks are plausible.
func (s *suspect) start() time.Time { return later(earlier(s.latest.Since, s.appeared), s.notBefore) }

// steadyCause returns the cause to show. Another one takes over only when it has lasted as long, since the
// symptom of one fault changes as breakers and limits respond to it.
func (s *suspect) steadyCause(now time.Time, reported inspect.Cause) inspect.Cause {
	if reported == s.latest.Cause || reported == "" {
		s.causeUntil = now
		return s.latest.Cause
	}
	if s.latest.Cause != "" && now.Sub(s.causeUntil) <= min(s.causeUntil.Sub(s.causeFrom), rewordAfter) {
		return s.latest.Cause
	}
	s.causeFrom = s.causeUntil
	s.causeUntil = now
	return reported
}

// involves reports whether the root cause lies at a service, or has affected calls through it.
func (s *suspect) involves(service string) bool {
	return s.latest.Service == service || leadsThrough(&s.total, service)
}

// leadsThrough reports whether a root cause affects calls to a service.
func leadsThrough(c *inspect.RootCause, service string) bool {
	return slices.ContainsFunc(c.Paths, func(path []string) bool { return slices.Contains(path[1:], service) })
}

// isRelated reports whether one of two root causes can be a symptom of the other.
func (s *suspect) isRelated(other *suspect) bool {
	a, b := &s.latest, &other.latest
	samePod := sameHost(a.Addr, b.Endpoint) || sameHost(a.Endpoint, b.Addr)
	return samePod || s.involves(b.Service) || other.involves(a.Service)
}

// sameHost reports whether a member's address and the name of an endpoint have the same IP address.
func sameHost(a, b string) bool {
	one, _ := netip.ParseAddrPort(a) // The result is invalid for a name that is no address.
	other, _ := netip.ParseAddrPort(b)
	return one.IsValid() && one.Addr() == other.Addr()
}
