package budget

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/tokenbucket"
)

// burstSeconds is how many seconds' worth of Rules.PerSecond may be spent at once.
const burstSeconds = 0.2

// PerSecond returns Rules.PerSecond, or 0 if there is no such limit.
func (b *Budget) PerSecond() float64 { return b.rules.Load().perSecond }

// withinRate applies Rules.PerSecond to a retry that the local bucket has paid for, and refunds the
// token if the retry exceeds it. A member that is cut off keeps to an equal share of the limit.
func (b *Budget) withinRate(now time.Duration, t Token) bool {
	if b.takeShare(now, inspect.FleetBudget{}) {
		return true
	}
	b.Refund(t)
	return false
}

// TakeSpare reports whether Rules.PerSecond has room for a retry that needs no earned token, and
// takes that room. Without such a limit it returns true.
//
// The aggregators grant only tokens that were earned, and none in an outage. A pooled budget
// therefore takes an equal share of the rate that the fleet's paid retries leave unused.
func (b *Budget) TakeSpare(now time.Duration) bool {
	var fleet inspect.FleetBudget
	if b.Pooled() {
		fleet, _, _ = b.FleetStats(now)
	}
	return b.takeShare(now, fleet)
}

// takeShare takes one retry from this member's share of what the fleet leaves of Rules.PerSecond.
func (b *Budget) takeShare(now time.Duration, fleet inspect.FleetBudget) bool {
	r := b.rules.Load()
	if r.limiter == nil {
		return true
	}
	members := max(r.maxMembers, b.shared.ClusterSize().Peak(now), fleet.Members, 1)
	share := (r.perSecond - fleet.RetryRate) / float64(members)
	at := time.Unix(0, int64(now))
	if share <= 0 {
		r.limiter.SetRate(at, 0, 1) // nothing accrues meanwhile
		return false
	}
	r.limiter.SetRate(at, share, burstAt(share))
	return r.limiter.AllowN(at, 1)
}

func newLimiter(perSecond float64) *tokenbucket.Bucket {
	if perSecond <= 0 {
		return nil
	}
	return tokenbucket.New(perSecond, burstAt(perSecond))
}

func burstAt(perSecond float64) int { return int(math.Ceil(burstSeconds * perSecond)) }
