package coord

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Company is what a member knows about the other members that call a service, whose retry
// budgets could add up. On a nil Company the methods that return something return a zero value
// or false.
type Company struct {
	rate  atomic.Uint64 // first attempts of the last second
	usual atomic.Uint64 // the same, averaged over usualOver seconds; the bits of a float64
	few   atomic.Bool
	alone atomic.Bool

	// The largest membership in the present period of ten minutes and in the one before. A time
	// alone does not count: a member that has lost its cluster keeps its last share of the
	// stipend and never gets a larger one.
	mu          sync.Mutex
	now, before int
	began       time.Duration
	joined      bool
	joinedAt    time.Duration
}

const (
	usualOver  = 10  // seconds
	fewMembers = 100 // up to so many are few; see Few
)

// See takes in once a second the number of first attempts since the last time, and the number of live members,
// this one included.
func (c *Company) See(now time.Duration, rate uint64, members int) {
	c.rate.Store(rate)
	usual := math.Float64frombits(c.usual.Load())
	c.usual.Store(math.Float64bits(usual + (float64(rate)-usual)/usualOver))
	if members < 2 {
		return
	}
	if c.alone.Load() {
		c.alone.Store(false)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.joined {
		c.joined, c.joinedAt, c.began = true, now, now
	}
	if now-c.began > 10*time.Minute {
		c.before, c.now, c.began = c.now, 0, now
	}
	c.now = max(c.now, members)
	if few := max(c.now, c.before) <= fewMembers; few != c.few.Load() {
		c.few.Store(few)
	}
}

// BeginAlone says that this member has never had company. It must be called before anything
// uses the Service. SetLoad ends that state.
func (c *Company) BeginAlone() { c.alone.Store(true) }

// Alone reports whether this member has never had company. Its retries then cannot add up with
// those of others.
func (c *Company) Alone() bool { return c != nil && c.alone.Load() }

// Rate returns this member's first attempts of the last second.
func (c *Company) Rate() uint64 {
	if c == nil {
		return 0
	}
	return c.rate.Load()
}

// Usual returns how many first attempts this member makes a second, also if there are seconds without any.
func (c *Company) Usual() float64 {
	if c == nil {
		return 0
	}
	return max(math.Float64frombits(c.usual.Load()), float64(c.rate.Load()))
}

// Few reports whether the members are so few that it hardly matters what each of them has saved up.
func (c *Company) Few() bool { return c != nil && c.few.Load() }

// Width returns the largest membership of about the last ten minutes. It returns 0 for a member
// that has had company for less than five seconds.
func (c *Company) Width(now time.Duration) int {
	if c == nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.joined || now-c.joinedAt < 5*time.Second {
		return 0
	}
	return max(c.now, c.before)
}
