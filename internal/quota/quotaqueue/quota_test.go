package quotaqueue_test

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/quota/quotaqueue"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestAccounting checks that no more is admitted than the limit allows, that every admitted call is
// woken, and that no quota is lost.
func TestAccounting(t *testing.T) {
	for seed := range uint64(50) {
		virtualtime.Test(t, func(t *testing.T) { books(t, seed) })
	}
}

func books(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	limit := limits.Limit{Count: float64(1 + random.IntN(100)), Per: time.Second, Burst: float64(1 + random.IntN(20))}
	q := quotaqueue.New(clock.Now(), "books", client.Config{Limit: limit, Seed: seed})
	began := time.Now()
	var mu sync.Mutex
	spent, dearest := 0., 0.
	var all sync.WaitGroup
	for range 200 {
		cost, maxWait := float64(random.IntN(5)), time.Duration(random.IntN(3000))*time.Millisecond
		gives, late := random.IntN(5) == 0, time.Duration(random.IntN(5000))*time.Millisecond
		all.Go(func() {
			time.Sleep(late)
			turn, ok := q.Take(clock.Now(), client.Request{Cost: cost, MaxWait: maxWait})
			if !ok {
				return
			}
			if turn.ID != 0 {
				select {
				case <-turn.Rejected:
				case <-time.After(maxWait + time.Second):
					if q.Delay(clock.Now(), turn.ID) > 0 {
						q.Abandon(clock.Now(), turn, cost)
						return // The queue has moved more slowly than expected, because other calls have settled.
					}
					t.Errorf("seed %d: a call was let go and not woken", seed)
				}
			}
			if gives {
				q.Return(clock.Now(), turn.ID, cost)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			spent += cost
			dearest = max(dearest, cost)
			if most := limit.Burst + dearest + limit.Count*time.Since(began).Seconds() + 1; spent > most {
				t.Errorf("seed %d: %v was used, and %v is allowed", seed, spent, most)
			}
		})
	}
	all.Wait()
	if s := q.Explain(clock.Now()); s.Sums.Used != spent || s.Waiting != 0 {
		t.Errorf("seed %d: %v was used, and %+v", seed, spent, s)
	}
}

// TestUrgentReport checks that a queued call in a fleet makes the driver ask the aggregators, and
// is admitted as soon as they respond.
func TestUrgentReport(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		q := quotaqueue.New(clock.Now(), "fleet", client.Config{Limit: limits.Limit{Count: 10, Per: time.Second}})
		asked := make(chan struct{}, 100)
		q.OnUrgent(func() { asked <- struct{}{} })
		stewards := []string{"a", "b", "c"}
		q.SetMembership(clock.Now(), 100, 0, stewards)
		for range 3 { // far more than the share of one member in a hundred
			q.Take(clock.Now(), client.Request{Cost: 1})
		}
		turn, ok := q.Take(clock.Now(), client.Request{Cost: 1, MaxWait: time.Hour})
		if !ok || turn.ID == 0 {
			t.Fatalf("the call got turn %v, %v", turn, ok)
		}
		<-asked
		if r, ok := q.Urgent(clock.Now()); !ok || !r.Urgent || r.Want == 0 {
			t.Errorf("the driver has to tell %+v, %v", r, ok)
		}
		began := time.Now()
		for _, s := range stewards {
			q.Apply(clock.Now(), s, quota.Allocation{Level: 10, Limit: 10})
		}
		<-turn.Rejected
		if d := time.Since(began); d > 500*time.Millisecond {
			t.Errorf("it went after %v", d)
		}
	})
}
