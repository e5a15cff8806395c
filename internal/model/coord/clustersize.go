package coord

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// ClusterSize tracks the number of members whose retry budgets for a service can add up, and this
// member's own request rate. On a nil ClusterSize, the methods that have a result return its zero
// value.
type ClusterSize struct {
	rate       atomic.Uint64 // first attempts in the last second
	meanRate   atomic.Uint64 // float64 bits of the moving average of rate
	small      atomic.Bool
	standalone atomic.Bool

	// now and before are the largest membership in the current ten-minute period and in the
	// previous one. Time without peers is not counted, so a member that has lost its cluster keeps
	// its last share of the base retry rate and never gets a larger one.
	mu          sync.Mutex
	now, before int32
	began       time.Duration
	joinedAt    time.Duration // valid once now is not 0
}

const (
	rateAveragingSeconds = 10  // time constant of the moving average
	maxSmallCluster      = 100 // the largest cluster that counts as small; see Small
)

// Record must be called once a second with the number of first attempts since the last call, and
// the number of live members including this one.
func (c *ClusterSize) Record(now time.Duration, rate uint64, members int) {
	c.rate.Store(rate)
	usual := math.Float64frombits(c.meanRate.Load())
	c.meanRate.Store(math.Float64bits(usual + (float64(rate)-usual)/rateAveragingSeconds))
	if members < 2 {
		return
	}
	if c.standalone.Load() {
		c.standalone.Store(false)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now == 0 {
		c.joinedAt, c.began = now, now
	}
	if now-c.began > 10*time.Minute {
		c.before = c.now
		c.now = 0
		c.began = now
	}
	c.now = max(c.now, int32(members))
	if few := max(c.now, c.before) <= maxSmallCluster; few != c.small.Load() {
		c.small.Store(few)
	}
}

// BeginStandalone marks this member as never having had a peer. It must be called before the
// Service is used. The state ends when Record sees a second member.
func (c *ClusterSize) BeginStandalone() { c.standalone.Store(true) }

// Standalone reports whether this member has never had a peer. If so, its retries cannot add up
// with those of other members.
func (c *ClusterSize) Standalone() bool { return c != nil && c.standalone.Load() }

// Rate returns the number of this member's first attempts in the last second.
func (c *ClusterSize) Rate() uint64 {
	if c == nil {
		return 0
	}
	return c.rate.Load()
}

// UsualRate returns this member's first attempts per second: the moving average, or the last
// second's count if that is higher. The average covers seconds without any attempts.
func (c *ClusterSize) UsualRate() float64 {
	if c == nil {
		return 0
	}
	return max(math.Float64frombits(c.meanRate.Load()), float64(c.rate.Load()))
}

// Small reports whether the cluster is so small that the sum of the members' saved tokens hardly
// matters.
func (c *ClusterSize) Small() bool { return c != nil && c.small.Load() }

// Peak returns the largest membership of about the last ten minutes. It returns 0 until five
// seconds after this member first had a peer.
func (c *ClusterSize) Peak(now time.Duration) int {
	if c == nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now == 0 || now-c.joinedAt < 5*time.Second {
		return 0
	}
	return int(max(c.now, c.before))
}
