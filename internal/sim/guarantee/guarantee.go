// Package guarantee is an invariant checker for simulated worlds: after every event it checks that
// the coordination core keeps the library's guarantees.
//
// Each check is derived from the guarantee and not from the code that implements it. The checker
// records the messages that members receive, and computes in the simplest way what they may
// conclude from them. The exceptions to the guarantees are exceptions here too, each with its
// reason.
//
//	G1  the cluster's retries stay within the budget
//	G3  advice restricts no more than two aggregators agree on, and throttles only
//	    low-traffic replicas; one faulty member can neither throttle a healthy
//	    endpoint for others nor delay their retries
//	G4  expired verdicts do not count, and advice without fresh verdicts fades
//	G5  few first attempts reach an unresponsive endpoint
//	G6  the admit ratio rises gradually
//	G7  spillover traffic backs off where latency is high
//	G8  verdicts merge to the same result in any order, and if they arrive repeatedly
//	G9  a node's state and messages stay within their size limits
//
// In an outage, attempts from a wait queue cost no token of the default budget. The check "queue" bounds them.
//
// Three more checks are needed, because admission control that sheds too much, never recovers or
// gives no reasons would keep all of these guarantees:
//
//	harm few calls are refused that would have succeeded in time
//	end  some time after all faults have ended, no calls to a healthy endpoint are shed
//	why  advice in force names its source and its evidence
package guarantee

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// ViolationError reports that a guarantee was violated.
type ViolationError struct {
	Guarantee string
	At        time.Duration // since the start of the world
	What      string
}

func (v *ViolationError) Error() string {
	return fmt.Sprintf("%s violated at %.3fs: %s", v.Guarantee, v.At.Seconds(), v.What)
}

// Checker checks one world. It is a sim.Watch.
type Checker struct {
	first  *ViolationError
	checks map[string]uint64

	logs              map[*sim.Member]*verdictLog        // the verdicts that each member has received
	down              map[place]time.Duration            // endpoints that are down, and since when G5 counts
	attemptsWhileDown map[place]int                      // first attempts that have reached them since they went down
	known             map[memberEndpoint]bool            // members that have had advice about an endpoint since it went down
	spillover         map[memberEndpoint]*spilloverCount // while the endpoint is overloaded
	fleetProbes       map[place]recentTimes              // low-traffic replicas' recent first attempts to endpoints that are down
	memberProbes      map[memberEndpoint]recentTimes     // each member's recent first attempts to endpoints that are down
	disturbedAt       time.Duration                      // time of the last disturbance of the cluster
	mended            time.Duration                      // since when all endpoints have been healthy; 0: unknown
	unhealthy         bool                               // some endpoint has not been healthy all the time
	lied              map[*sim.Member]time.Duration      // when each member last lied, or the network may have changed its messages

	dirty []memberEndpoint // advice that the current event has changed
	merge mergeChecker

	queues map[queueID]*resendLog
	budget budgetCheck
	used   float64

	// Probes is the largest number of first attempts that reached an endpoint within ten seconds
	// while it was down, divided by the mean that G5 allows: six per second.
	Probes float64
}

// memberEndpoint identifies a member and an endpoint.
type memberEndpoint struct {
	m *sim.Member
	p place
}

// place identifies an endpoint by its index and that of its service.
type place struct{ service, endpoint int }

// places returns all endpoints of a world.
func places(w *sim.World) iter.Seq[place] {
	return func(yield func(place) bool) {
		for i, s := range w.Services() {
			for j := range s.Servers {
				if !yield(place{i, j}) {
					return
				}
			}
		}
	}
}

// New returns a checker.
func New() *Checker {
	return &Checker{
		budget: defaultBudget, queues: map[queueID]*resendLog{},
		checks: map[string]uint64{}, logs: map[*sim.Member]*verdictLog{},
		lied: map[*sim.Member]time.Duration{}, spillover: map[memberEndpoint]*spilloverCount{},
		down: map[place]time.Duration{}, attemptsWhileDown: map[place]int{}, known: map[memberEndpoint]bool{}, fleetProbes: map[place]recentTimes{}, memberProbes: map[memberEndpoint]recentTimes{},
	}
}

// Err returns a *ViolationError for the first guarantee that was violated, or nil.
func (c *Checker) Err() error {
	if c.first == nil {
		return nil
	}
	return c.first
}

// Mended declares that all faults have ended, and that every endpoint can easily handle its load as
// soon as its queue is empty.
func (c *Checker) Mended(w *sim.World) { c.mended = w.Now() }

// maxNeedlessShare is the largest share of the calls that may be refused although they would have
// succeeded in time.
const maxNeedlessShare = .125

// slowServerNeedlessShare is the cap of a known gap, which docs/guarantees.md lists. If a server needs
// more than half the attempt timeout even when it is idle, the limiter takes its latency for a queue.
// Script seed 203303235 has 28.5 % of its calls refused at a server that needs 617 of 630 ms.
const slowServerNeedlessShare = 1. / 3

// hasSlowServer reports whether a server of s is configured to need more than half the attempt timeout.
func hasSlowServer(s *sim.Service) bool {
	return slices.ContainsFunc(s.Servers, func(server *sim.Server) bool {
		latency := float64(server.Workers) / server.Capacity
		return latency > s.Timeout.Seconds()/2
	})
}

// Ended checks the share of needless refusals, which only shows over a whole history. The check is
// waived if messages were forged, since two lying aggregators decide for all. It is also waived if
// a slow clock doubles each delay, or if most callers cancel, so that the endpoint appears to
// respond to few.
func (c *Checker) Ended(w *sim.World) {
	calls, needless, excused := 0, 0, w.Forged() || w.HadSlowClock()
	allowedShare := maxNeedlessShare
	for _, s := range w.Services() {
		excused = excused || s.CancelShare > .5
		if hasSlowServer(s) {
			allowedShare = slowServerNeedlessShare
		}
		calls += s.Count.Firsts
		for _, n := range s.Count.Needless {
			needless += n
		}
	}
	c.check(w, "harm", excused || float64(needless) <= allowedShare*float64(calls)+needlessAllowance,
		"%d of %d calls were refused although they would have succeeded in time", needless, calls)
}

// needlessAllowance is the number of further needless refusals that are allowed, for histories with
// few calls.
const needlessAllowance = 20

// Checks returns the number of checks by guarantee.
func (c *Checker) Checks() map[string]uint64 { return maps.Clone(c.checks) }

// Guarantees returns the names of all checks.
func Guarantees() []string {
	return []string{"G1", "G3", "G4", "G5", "G6", "G7", "G8", "G9", "end", "harm", "queue", "why"}
}

// Down declares that an endpoint is unresponsive from now on, or that it responds again.
func (c *Checker) Down(w *sim.World, service, endpoint int, down bool) {
	p := place{service, endpoint}
	delete(c.down, p)
	delete(c.fleetProbes, p)
	delete(c.attemptsWhileDown, p)
	clear(c.memberProbes)
	maps.DeleteFunc(c.known, func(t memberEndpoint, _ bool) bool { return t.p == p })
	if down {
		c.down[p] = w.Now()
	}
	c.Unhealthy()
}

// Unhealthy declares that some endpoint is no longer healthy: it fails or is overloaded.
func (c *Checker) Unhealthy() { c.unhealthy = true }

// Disturbed declares that the cluster itself has been disturbed: members joined, ended or were cut
// off, or their clocks or messages are faulty.
func (c *Checker) Disturbed(w *sim.World) { c.disturbedAt = w.Now() }

func (c *Checker) check(w *sim.World, guarantee string, ok bool, format string, args ...any) {
	c.checks[guarantee]++
	if ok || c.first != nil {
		return
	}
	c.first = &ViolationError{guarantee, w.Now() - sim.Start, fmt.Sprintf(format, args...)}
	w.Tracef("%v", c.first)
	w.Stop()
}

// After checks the size of messages, and the advice that the event has changed.
func (c *Checker) After(w *sim.World) {
	n := w.Messages().Largest
	c.check(w, "G9", n <= maxMessageBytes, "a message of %d bytes was sent; the limit is %d", n, maxMessageBytes)
	for _, t := range c.dirty {
		if t.m.Alive() {
			c.checkAdvice(w, t.m, t.p)
			c.checkEvidence(w, t.m, t.p)
		}
	}
	c.dirty = c.dirty[:0]
}

// Published notes that a member's advice changes. After checks the advice when the event is over,
// since one event may change it several times.
//
// G5 counts from the time at which the last member got its first advice about an endpoint that is
// down. If local breakers opened before the aggregators of a side knew each other, only the
// breakers' probes get through, and the aggregators detect the outage late. Their advice then
// replaces the breakers, and it takes them a moment to see the load that this lets through.
func (c *Checker) Published(w *sim.World, m *sim.Member, service, endpoint int, a sim.Advice) {
	t := memberEndpoint{m, place{service, endpoint}}
	c.dirty = append(c.dirty, t)
	if _, down := c.down[t.p]; down && a.InForce() && !c.known[t] {
		c.known[t] = true
		c.down[t.p] = w.Now()
	}
}

// MembersChanged notes that a member has a new list of members or has been restarted.
func (c *Checker) MembersChanged(w *sim.World, m *sim.Member) {
	c.Disturbed(w)
	b := c.logs[m]
	if b == nil || b.incarnation != m.Incarnation() {
		b = newVerdictLog(w, m)
		c.logs[m] = b
		c.merge.restarted(m)
	}
	c.merge.setMembers(w, m)
	b.setMembers(w, m)
}

// Delivered records a message that a member is about to receive.
func (c *Checker) Delivered(w *sim.World, m *sim.Member, data []byte) {
	c.logs[m].receive(w, m.Local(w.Now()), data)
	c.merge.delivered(w, m, data)
}

// Decided checks an aggregator's new decision.
func (c *Checker) Decided(w *sim.World, m *sim.Member, d *sim.Decision) {
	c.checkRamp(w, m, d)
	if p, ok := find(w, d.Service, d.Endpoint); ok {
		c.logs[m].recordOwnDecision(m, w, m.Local(w.Now()), p)
	}
}

// Ticked checks a member after its tick.
func (c *Checker) Ticked(w *sim.World, m *sim.Member) {
	if !m.Honest() || w.Network().Garble > 0 {
		c.lied[m] = w.Now()
	}
	b := c.logs[m]
	for p := range places(w) {
		if b.recordOwnDecision(m, w, m.Local(w.Now()), p); m.Uses(p.service) {
			c.checkLowTraffic(w, m, p)
			c.checkAdvice(w, m, p)
			c.checkEvidence(w, m, p)
		}
	}
	c.checkSizes(w, m)
	c.checkBalances(w, m)
	c.checkRecovery(w, m)
	c.merge.ticked(c, w, m)
}

// liars returns the number of members that lie. If the network changes messages, all members may,
// and the result is larger than their number.
func liars(w *sim.World) (n int) {
	if w.Network().Garble > 0 {
		return len(w.Live()) + 1
	}
	for _, m := range w.Live() {
		if !m.Honest() {
			n++
		}
	}
	return n
}
