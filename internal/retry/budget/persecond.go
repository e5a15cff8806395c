package budget

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/tokenbucket"
)

// burstSeconds is how many seconds' worth of Rules.PerSecond may be spent at once.
const burstSeconds = 0.2

// PerSecond returns Rules.PerSecond, or 0 if there is no such limit.
func (b *Budget) PerSecond() float64 { return b.rules.Load().perSecond }

// withinRate applies Rules.PerSecond to a retry that the local bucket has paid for, and refunds the
// token if the retry exceeds it. A member that is cut off keeps to an equal share of the limit.
func (b *Budget) withinRate(now time.Duration, t Token) bool {
	r := b.rules.Load()
	if r.limiter == nil {
		return true
	}
	at := time.Unix(0, int64(now))
	share := r.perSecond / float64(max(r.maxMembers, b.shared.ClusterSize().Peak(now), 1))
	r.limiter.SetRate(at, share, burstAt(share))
	if r.limiter.AllowN(at, 1) {
		return true
	}
	b.Refund(t)
	return false
}

func newLimiter(perSecond float64) *tokenbucket.Bucket {
	if perSecond <= 0 {
		return nil
	}
	return tokenbucket.New(perSecond, burstAt(perSecond))
}

func burstAt(perSecond float64) int { return int(math.Ceil(burstSeconds * perSecond)) }
