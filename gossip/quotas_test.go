package gossip

import (
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/quota/quotaqueue"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func aHundred() limits.Quota {
	return quotaqueue.New(clock.Now(), "vendor", client.Config{Limit: limits.Limit{Count: 100, Per: time.Second, Burst: 100}, Seed: 1})
}

// TestFleetSharesQuota has each member in turn make most of the calls to an API provider, at twice
// the allowed rate. Then half of the members are cut off.
func TestFleetSharesQuota(t *testing.T) {
	testenv.ThoroughOnly(t)
	testenv.ParallelCPUBound(t)
	n := size(t)
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, n, 3)
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		var parts []*quotaqueue.Quota
		for _, m := range f.members {
			q, done := m.HoldQuota("vendor", aHundred)
			defer done()
			parts = append(parts, q.(*quotaqueue.Quota))
		}
		vendor := rate.NewLimiter(100, 100)
		accepted, refused := 0, 0
		call := func(q *quotaqueue.Quota) {
			if _, ok := q.Take(clock.Now(), client.Request{Cost: 1}); ok {
				if vendor.Allow() {
					accepted++
				} else {
					refused++
				}
			}
		}
		run := func(d time.Duration) {
			for i := range int(d / (5 * time.Millisecond)) {
				busy := i / 2000 % n
				if i%5 == 0 {
					busy = i / 5 % n
				}
				call(parts[busy])
				time.Sleep(5 * time.Millisecond)
			}
		}
		check := func(what string, lasts time.Duration, least float64) {
			accepted, refused = 0, 0
			run(lasts)
			used := float64(accepted) / 100 / lasts.Seconds()
			t.Logf("%s: %.1f %% of the limit used, %d calls refused", what, 100*used, refused)
			if used < least || refused > accepted/100 {
				t.Errorf("%s: %.1f %% of the limit used, want %.1f; %d of %d calls refused", what, 100*used, 100*least, refused, accepted+refused)
			}
		}
		run(10 * time.Second)
		check("all together", time.Minute, .97)
		var far []string
		for _, m := range f.members[:n/2] {
			far = append(far, m.Addr())
		}
		f.net.Split(far...)
		check("half cut off", time.Minute, .45) // one member at a time makes most of the calls, and the other half keeps its share
		f.net.Split()
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		check("rejoining", 10*time.Second, .45) // The shares of 50 members take as long to settle as at the start.
		check("together again", time.Minute, .97)
		s := parts[0].Explain(clock.Now())
		if s.By != limits.ByAggregators || s.Live != n || s.FleetWanted < 150 {
			t.Errorf("it knows %+v", s)
		}
	})
}

// TestHoldQuota checks which share each caller of HoldQuota gets.
func TestHoldQuota(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 2, 4)
		f.until(t, "complete lists", time.Minute, f.complete(2))
		m := f.members[0]
		q, done := m.HoldQuota("vendor", aHundred)
		if s := q.Explain(clock.Now()); s.Live != 2 || s.Level != 50 {
			t.Errorf("at first it knows %+v, want half of the limit", s)
		}
		same, _ := m.HoldQuota("vendor", func() limits.Quota { t.Error("made twice"); return nil })
		if same != q || !slices.Equal(m.CoordQuotas(), []limits.Quota{q}) {
			t.Error("two users of a quota have different parts")
		}
		for _, bad := range []string{"", "\xff", strings.Repeat("x", 65)} {
			if q, _ := m.HoldQuota(bad, aHundred); q != nil {
				t.Errorf("%q got a part", bad)
			}
		}
		for i := range member.MaxUsed {
			m.HoldQuota(strings.Repeat("x", i%60+1)+string(rune('a'+i/60)), aHundred)
		}
		if q, _ := m.HoldQuota("one more", aHundred); q != nil {
			t.Error("there was room for one more")
		}
		done()
		done()
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		if s := q.Explain(clock.Now()); s.Level != 50 || s.By != limits.ByPart {
			t.Errorf("after the cluster has been closed it knows %+v, want its part", s)
		}
		if q, _ := m.HoldQuota("late", aHundred); q != nil {
			t.Error("a closed cluster gave a part")
		}
	})
}
