package failover

import (
	"cmp"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/base/tokenbucket"
	"github.com/murmuration-go/murmuration/internal/model"
)

// spilloverBurst is the size of the spillover token bucket, as a time at the permitted rate.
const spilloverBurst = 500 * time.Millisecond

// checkSpillover enforces this process's share of the Capacity of a spillover endpoint, and returns
// the rejection of an attempt that would exceed it. It takes no token, because the breaker or the
// concurrency limit may still reject the attempt; see chargeSpillover. Both need t.spillover.
func (t *target) checkSpillover() error {
	limit := float64(t.Advice().Spillover)
	if limit == 0 { // the cluster has not seen any spillover yet, or there is no cluster
		r := t.group.table.Load()
		limit = model.SpilloverShare * t.Capacity / float64(cmp.Or(r.targets[r.Nearest()].Advice().FleetSize, 1))
	}
	now := time.Now()
	t.spillover.SetRate(now, limit, int(min(max(limit*spilloverBurst.Seconds(), 2), 1<<30)))
	if t.spillover.TokensAt(now) >= 1 {
		return nil
	}
	err := &breaker.OpenError{Service: t.group.service, Endpoint: t.Name, Source: breaker.SourceLocal, Spillover: limit}
	t.AddLastError(err)
	return err
}

// chargeSpillover takes the token of an attempt that is sent. Concurrent attempts may overdraw the
// bucket, which later ones make up for.
func (t *target) chargeSpillover() { t.spillover.Take(time.Now()) }

// newSpilloverLimiter returns a limiter with a full bucket, whose rate checkSpillover sets.
func newSpilloverLimiter() *tokenbucket.Bucket { return tokenbucket.New(0, 1<<30) }
