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
}

func newSuspect(now time.Time, c *inspect.RootCause) *suspect {
	return &suspect{latest: *c, appeared: now, causeFrom: now, causeUntil: now}
}

// observe takes the root cause as the members report it now, and returns it as it is to be shown.
func (s *suspect) observe(now time.Time, took time.Duration, reported *inspect.RootCause) inspect.RootCause {
	c := *reported
	// Only direct callers report a cause. The start that others give can be that of an earlier fault on the way.
	replacesHearsay := s.latest.Cause == "" && c.Cause != ""
	if !replacesHearsay && c.Since.Sub(s.latest.Since).Abs() <= maxStartCorrection {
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
	if s.latest.Service == service {
		return true
	}
	return slices.ContainsFunc(s.total.Paths, func(path []string) bool { return slices.Contains(path[1:], service) })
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
