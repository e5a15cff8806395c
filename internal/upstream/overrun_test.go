package upstream

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestOverrun checks that overrun attempts are counted, with ten attempts per second for three
// seconds and a reading every 250 ms.
func TestOverrun(t *testing.T) {
	const never = time.Hour
	for name, tc := range map[string]struct {
		timeout   time.Duration
		usual     time.Duration // latency of earlier attempts
		takes     time.Duration
		longLived bool
		untimed   bool
		least     uint64 // minimum final count of overrun attempts
		most      uint64
	}{
		"answers come":                       {takes: 20 * time.Millisecond},
		"no answers come":                    {takes: never, least: 12, most: 20},
		"they have no timeout":               {takes: never, untimed: true, least: 21, most: 25},
		"answers are slow":                   {takes: 1100 * time.Millisecond, most: 1},
		"attempts end at their timeout":      {timeout: time.Second, takes: time.Second},
		"they may take longer":               {timeout: 2 * time.Second, takes: never, least: 2, most: 10},
		"they usually take long":             {usual: 200 * time.Millisecond, takes: never, least: 2, most: 10},
		"they wait for news by their nature": {takes: never, longLived: true},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				e := NewService("svc").Endpoint("a")
				e.SetUntimed(tc.untimed)
				for range 100 {
					e.Send(e.Advice(), tc.timeout, false, 0).End(model.Success, max(tc.usual, time.Millisecond))
				}
				var s model.Sample
				for tick := range 12 {
					for i := range 5 {
						if (5*tick+i)%2 == 0 {
							a := e.Send(e.Advice(), tc.timeout, false, 0)
							if tc.longLived {
								a = a.LongLived()
							}
							time.AfterFunc(tc.takes, func() { a.End(model.Neutral, 0) })
						}
						time.Sleep(50 * time.Millisecond)
					}
					synctest.Wait()
					s = e.Sample()
				}
				if n := s.Flow.Late; n < tc.least || n > tc.most {
					t.Errorf("%d of %d attempts are late, want %d to %d", n, s.Flow.InFlight, tc.least, tc.most)
				}
				time.Sleep(2 * never)
				if s = e.Sample(); s.Flow.Late != 0 || s.Flow.InFlight != 0 {
					t.Errorf("%d attempts are late when all have ended, and %d wait", s.Flow.Late, s.Flow.InFlight)
				}
			})
		})
	}
}
