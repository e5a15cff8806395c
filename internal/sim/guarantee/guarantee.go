// Package guarantee observes a simulated world and checks after every event whether the
// coordination core keeps the library's guarantees.
//
// Each check follows from the guarantee and not from the code that implements it: the checker
// records what members have heard, and computes in the simplest way what they may conclude from it.
// The exceptions of the guarantees are exceptions here too, each with its reason.
//
//	G1  the cluster's retries stay within the budget
//	G3  advice restricts no more than two stewards agree on, and only members that
//	    make few calls; and one broken member neither dims a healthy endpoint for
//	    others nor delays their retries
//	G4  old verdicts do not count, and advice without fresh verdicts fades
//	G5  few first attempts reach an endpoint that answers nobody
//	G6  phi rises step by step
//	G7  guests make few calls where answers are late
//	G8  verdicts merge to the same result in any order, and if they arrive repeatedly
//	G9  nothing that a node keeps or sends grows beyond its bound
//
// Three more checks are needed, because a law that holds back too much, never lets go, or gives no reasons, would
// keep all guarantees:
//
//	harm few calls are refused that would have been answered in time
//	end  some time after all faults have ended, no calls to a healthy endpoint are held back
//	why  advice in force says who decided it, and on what evidence
package guarantee

import (
	"fmt"
	"iter"
	"maps"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// BrokenError says that a guarantee was broken.
type BrokenError struct {
	Guarantee string
	At        time.Duration // since the start of the world
	What      string
}

func (v *BrokenError) Error() string {
	return fmt.Sprintf("%s violated at %.3fs: %s", v.Guarantee, v.At.Seconds(), v.What)
}

// Checker checks one world. It is a sim.Watch.
type Checker struct {
	first  *BrokenError
	checks map[string]uint64

	books  map[*sim.Member]*book         // what each member has heard
	down   map[place]time.Duration       // endpoints that are down, and since when G5 counts
	vain   map[place]int                 // first attempts that have reached them since they went down
	known  map[touched]bool              // members that have had advice about an endpoint since it went down
	guests map[touched]*guesting         // while answers are late
	probes map[place]lately              // recent first attempts to endpoints that are down, of members that apply phi
	alone  map[touched]lately            // the same of each member by itself
	calm   time.Duration                 // time of the last disturbance of the cluster
	mended time.Duration                 // since when all endpoints have been healthy; 0: unknown
	unwell bool                          // some endpoint has not been healthy all the time
	lied   map[*sim.Member]time.Duration // when each member last lied, or the network may have changed its messages

	dirty   []touched // advice that the current event has changed
	witness witness

	budget budgetCheck
	used   float64

	// Probes is the largest number of first attempts that reached an endpoint within ten seconds
	// while it was down, divided by the mean that G5 allows: six a second.
	Probes float64
}

// touched is a member's advice about an endpoint.
type touched struct {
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
		budget: shipped,
		checks: map[string]uint64{}, books: map[*sim.Member]*book{},
		lied: map[*sim.Member]time.Duration{}, guests: map[touched]*guesting{},
		down: map[place]time.Duration{}, vain: map[place]int{}, known: map[touched]bool{}, probes: map[place]lately{}, alone: map[touched]lately{},
	}
}

// Err returns a *BrokenError for the first guarantee that was broken, or nil.
func (c *Checker) Err() error {
	if c.first == nil {
		return nil
	}
	return c.first
}

// Mended tells the checker that all faults have ended, and that every endpoint can easily handle its
// load as soon as its queue is empty.
func (c *Checker) Mended(w *sim.World) { c.mended = w.Now() }

// harmless is the largest share of the calls that may be refused though they would have been answered in time.
const harmless = .125

// Ended checks what only shows over a whole history. Nobody is promised it where members lie, since two stewards that do decide
// for all. Nor where a slow clock makes each pause twice as long, or most callers go away, so that the endpoint seems to answer few.
func (c *Checker) Ended(w *sim.World) {
	calls, needless, excused := 0, 0, w.Forged() || w.Dragged()
	for _, s := range w.Services() {
		excused = excused || s.HangsUp > .5
		calls += s.Count.Firsts
		for _, n := range s.Count.Needless {
			needless += n
		}
	}
	c.check(w, "harm", excused || float64(needless) <= harmless*float64(calls)+unlucky,
		"%d of %d calls were refused though they would have been answered in time", needless, calls)
}

// unlucky is how many calls may be, however few there are.
const unlucky = 20

// Checks returns the number of checks by guarantee.
func (c *Checker) Checks() map[string]uint64 { return maps.Clone(c.checks) }

// Guarantees returns the names of all checks.
func Guarantees() []string {
	return []string{"G1", "G3", "G4", "G5", "G6", "G7", "G8", "G9", "end", "harm", "why"}
}

// Down tells the checker that an endpoint answers nobody from now on, or that it answers again.
func (c *Checker) Down(w *sim.World, service, endpoint int, down bool) {
	p := place{service, endpoint}
	delete(c.down, p)
	delete(c.probes, p)
	delete(c.vain, p)
	clear(c.alone)
	maps.DeleteFunc(c.known, func(t touched, _ bool) bool { return t.p == p })
	if down {
		c.down[p] = w.Now()
	}
	c.Unwell()
}

// Unwell tells the checker that some endpoint is not healthy any more: it fails or is overloaded.
func (c *Checker) Unwell() { c.unwell = true }

// Disturbed tells the checker that the cluster itself has been disturbed: members joined, ended or were
// cut off, or their clocks or messages are faulty.
func (c *Checker) Disturbed(w *sim.World) { c.calm = w.Now() }

func (c *Checker) check(w *sim.World, guarantee string, ok bool, format string, args ...any) {
	c.checks[guarantee]++
	if ok || c.first != nil {
		return
	}
	c.first = &BrokenError{guarantee, w.Now() - sim.Start, fmt.Sprintf(format, args...)}
	w.Tracef("%v", c.first)
	w.Stop()
}

// After checks the size of messages, and the advice that the event has changed.
func (c *Checker) After(w *sim.World) {
	n := w.Messages().Largest
	c.check(w, "G9", n <= maxMessage, "a message of %d bytes was sent; the limit is %d", n, maxMessage)
	for _, t := range c.dirty {
		if t.m.Alive() {
			c.advice(w, t.m, t.p)
			c.reasons(w, t.m, t.p)
		}
	}
	c.dirty = c.dirty[:0]
}

// Published notes that a member's advice changes. After checks the advice when the event is over, since
// one event may change it several times.
//
// G5 counts from the time at which the last member got its first advice about an endpoint that is down.
// If local breakers opened before the stewards of a side knew each other, only the breakers' probes get
// through, and the stewards find out late. Their advice then replaces the breakers, and it takes them a
// moment to see the load that this lets through.
func (c *Checker) Published(w *sim.World, m *sim.Member, service, endpoint int, a sim.Advice) {
	t := touched{m, place{service, endpoint}}
	c.dirty = append(c.dirty, t)
	if _, down := c.down[t.p]; down && a.InForce() && !c.known[t] {
		c.known[t] = true
		c.down[t.p] = w.Now()
	}
}

// Told notes that a member has a new list of members or has been restarted.
func (c *Checker) Told(w *sim.World, m *sim.Member) {
	c.Disturbed(w)
	b := c.books[m]
	if b == nil || b.incarnation != m.Incarnation() {
		b = newBook(w, m)
		c.books[m] = b
		c.witness.restarted(m)
	}
	c.witness.told(w, m)
	b.told(w, m)
}

// Delivered records a message that a member is about to hear.
func (c *Checker) Delivered(w *sim.World, m *sim.Member, data []byte) {
	c.books[m].hear(w, m.Local(w.Now()), data)
	c.witness.delivered(w, m, data)
}

// Decided checks a steward's new decision.
func (c *Checker) Decided(w *sim.World, m *sim.Member, d *sim.Decision) {
	c.gradual(w, m, d)
	if p, ok := find(w, d.Service, d.Endpoint); ok {
		c.books[m].own(m, w, m.Local(w.Now()), p)
	}
}

// Ticked checks a member after its tick.
func (c *Checker) Ticked(w *sim.World, m *sim.Member) {
	if !m.Honest() || w.Network().Garble > 0 {
		c.lied[m] = w.Now()
	}
	b := c.books[m]
	for p := range places(w) {
		if b.own(m, w, m.Local(w.Now()), p); m.Uses(p.service) {
			c.told(w, m, p)
			c.advice(w, m, p)
			c.reasons(w, m, p)
		}
	}
	c.bounded(w, m)
	c.balanced(w, m)
	c.letsGo(w, m)
	c.witness.ticked(c, w, m)
}

// liars returns the number of members that lie. If the network changes messages, all members may, and
// the result is larger than their number.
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
