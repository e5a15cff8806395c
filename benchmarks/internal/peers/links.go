package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// links models a client that keeps one connection to each host, uses only connected hosts, and
// redials with backoff. The simulator has no connection state to watch, so the first request
// detects a lost connection. As in the real clients, that request goes to another host immediately.
type links struct {
	first, longest time.Duration // initial and maximum redial delay
	factor, jitter float64
	rand           *rand.Rand
	hosts          []link
}

type link struct {
	wait time.Duration // the latest delay; 0 while the connection is open
	next time.Duration // when the host may be tried again
}

func (l *links) up(now time.Duration, host int) bool { return now >= l.hosts[host].next }

// ended records whether an attempt reached its host.
func (l *links) ended(now time.Duration, a *sim.Attempt) {
	h := &l.hosts[a.Endpoint]
	if !a.Unreached {
		*h = link{}
		return
	}
	if now < h.next { // Another attempt has already recorded the failure.
		return
	}
	h.wait = min(max(time.Duration(float64(h.wait)*l.factor), l.first), l.longest)
	h.next = now + time.Duration(float64(h.wait)*(1+l.jitter*(2*l.rand.Float64()-1)))
}

// resendUnreached reports whether an attempt failed to reach its host. Such an attempt is resent
// without counting as a retry.
func resendUnreached(a *sim.Attempt) bool {
	if !a.Unreached {
		return false
	}
	failed(a).resent++
	return true
}

// number returns the number of an attempt, not counting attempts that reached no host.
func number(a *sim.Attempt) int {
	if p := pathOf(a); p != nil {
		return a.N - p.resent
	}
	return a.N
}
