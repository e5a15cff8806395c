package guarantee

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/sim"
)

// maxPushback is the longest time for which retries wait because of a pushback.
const maxPushback = 30 * time.Second

// pushbackEnd returns the end of a pushback that was decided at asOf, or 0 if there is none.
func pushbackEnd(asOf, pushback time.Duration) time.Duration {
	if pushback == 0 {
		return 0
	}
	return asOf + min(pushback, maxPushback)
}

// checkPushback checks until when a member's retries to an endpoint wait. By G3 that is the second
// latest end among the fresh verdicts of its aggregators, or up to a tick earlier, and no member
// waits for a pushback that a single liar has invented. By G4 the end does not move without two
// fresh verdicts. Retries never wait for more than thirty seconds.
func (c *Checker) checkPushback(w *sim.World, m *sim.Member, p place, now time.Duration, a *sim.Advice) {
	b := c.logs[m]
	c.check(w, "G3", a.PushbackUntil <= now+maxPushback, "%s: retries wait for %v", m.Name, a.PushbackUntil-now)
	s := w.Service(p.service).Servers[p.endpoint]
	c.check(w, "G3", a.PushbackUntil == 0 || s.PushedBack > 0 || !m.Honest() || c.recentLiars(w) > 1,
		"%s: retries wait for %v for an endpoint that has never asked for it, with %d member(s) broken", m.Name, a.PushbackUntil-now, liars(w))

	var first, second time.Duration
	fresh := 0
	for _, e := range b.verdicts[p] {
		if !e.fresh(now) {
			continue
		}
		fresh++
		if first < e.until {
			first, second = e.until, first
		} else {
			second = max(second, e.until)
		}
	}
	if fresh < 2 || len(b.members) < 2 {
		c.check(w, "G4", a.PushbackUntil <= b.advice[p].until,
			"%s: retries wait for %v with fewer than two fresh verdicts, not for %v as before", m.Name, a.PushbackUntil-now, b.advice[p].until-now)
		return
	}
	c.check(w, "G3", a.PushbackUntil <= second,
		"%s: retries wait for %v; the second of its aggregators' fresh verdicts is %v", m.Name, a.PushbackUntil-now, second-now)
	c.check(w, "G3", second <= now || second-a.PushbackUntil < aggregator.Tick+time.Microsecond, // verdicts have whole microseconds
		"%s: retries wait for %v only; the second of its aggregators' fresh verdicts is %v", m.Name, max(a.PushbackUntil-now, 0), second-now)
}

// recentLiars returns the number of members that lie, or that lied so recently that a pushback
// which they invented may still be in force.
func (c *Checker) recentLiars(w *sim.World) int {
	n := 0
	for _, at := range c.lied {
		if w.Now()-at < maxPushback+10*time.Second {
			n++
		}
	}
	return max(n, liars(w))
}
