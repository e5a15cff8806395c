package quota_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// slotTaker takes a slot without waiting for one to become free. end is nil if it gets none.
type slotTaker func(*quota.Limiter) (end func())

func byAllow(l *quota.Limiter) func() {
	if !l.Allow() {
		return nil
	}
	return l.Release
}

func byWait(l *quota.Limiter) func() {
	if l.Wait(context.Background()) != nil {
		return nil
	}
	return l.Release
}

// byTry takes a slot as a group with QuotasOf does.
func byTry(l *quota.Limiter) func() {
	_, ticket, _, err := acquire.Try(context.Background(), []*quota.Limiter{l})
	if err != nil {
		return nil
	}
	return ticket.End
}

// slotUse describes workers that take slots of a limit of 10.
type slotUse struct {
	take             slotTaker
	members, workers int
	hold, pause      time.Duration
}

// run returns the fraction of the calls that get a slot, and the most slots in use at once. It ignores the
// first seconds, in which members have an equal share.
func (u slotUse) run(t *testing.T) (admitted float64, peak int) {
	live.InFleet(t, u.members, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		var calls, got atomic.Int64
		var mu sync.Mutex
		inUse, began := 0, time.Now()
		settled := func() bool { return time.Since(began) > 5*time.Second }
		count := func(n int) {
			mu.Lock()
			defer mu.Unlock()
			inUse += n
			if settled() {
				peak = max(peak, inUse)
			}
		}
		var all sync.WaitGroup
		for i := range u.members * u.workers {
			l, err := quota.New("api", quota.Config{Cluster: members[i%u.members], Limit: quota.Limit{Count: 10}, MaxWait: -1})
			if err != nil {
				t.Fatal(err)
			}
			all.Go(func() {
				// Each worker keeps its own schedule. Otherwise calls that have waited together would stay together.
				for at := time.Duration(i) * 7 * time.Millisecond; at < 20*time.Second; at += u.hold + u.pause {
					time.Sleep(at - time.Since(began))
					counts, end := settled(), u.take(l)
					if counts {
						calls.Add(1)
					}
					if end == nil {
						continue
					}
					if counts {
						got.Add(1)
					}
					count(1)
					time.Sleep(u.hold)
					count(-1)
					end()
				}
			})
		}
		all.Wait()
		admitted = float64(got.Load()) / float64(calls.Load())
	})
	return admitted, peak
}

func TestCallsThatCannotWaitGetFreeSlots(t *testing.T) {
	const short = 20 * time.Millisecond
	for name, u := range map[string]slotUse{
		"Allow":                   {byAllow, 3, 1, short, 4 * short},
		"Allow, rarely":           {byAllow, 3, 1, short, 3 * time.Second},
		"a negative MaxWait":      {byWait, 20, 1, short, 10 * short},
		"an endpoint's quota":     {byTry, 20, 1, short, 10 * short},
		"several calls at a time": {byTry, 2, 4, 10 * short, 5 * short},
	} {
		t.Run(name, func(t *testing.T) {
			if admitted, _ := u.run(t); admitted < .99 {
				t.Errorf("%.0f %% of the calls got a slot", 100*admitted)
			}
		})
	}
}

func TestCallsThatCannotWaitKeepTheLimit(t *testing.T) {
	for name, take := range map[string]slotTaker{"Allow": byAllow, "a negative MaxWait": byWait, "an endpoint's quota": byTry} {
		t.Run(name, func(t *testing.T) {
			// Members that ask in the same instant can each get a majority for one of the last slots.
			if _, peak := (slotUse{take, 3, 8, 330 * time.Millisecond, 50 * time.Millisecond}).run(t); peak < 8 || peak > 13 {
				t.Errorf("at most %d slots were in use, want about 10", peak)
			}
		})
	}
}
