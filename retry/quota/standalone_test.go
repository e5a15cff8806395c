package quota_test

import (
	"fmt"
	"math"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// vendor simulates a provider that counts an account's usage by one of several algorithms, and
// reports it in headers.
type vendor struct {
	sync.Mutex
	count  float64
	per    time.Duration
	size   float64 // of a token bucket; 0: it counts in fixed windows
	tells  bool
	left   float64
	at     time.Time
	served float64
	denied float64
}

func (v *vendor) answer(cost float64) (http.Header, bool) {
	v.Lock()
	defer v.Unlock()
	now := time.Now()
	var reset string
	if v.size > 0 {
		v.left = min(v.size, v.left+now.Sub(v.at).Seconds()*v.count/v.per.Seconds())
		v.at = now
	} else if end := v.at.Add(v.per); !now.Before(end) {
		v.left, v.at = v.count, now.Truncate(v.per)
	}
	ok := v.left >= cost
	if ok {
		v.left -= cost
		v.served += cost
	} else {
		v.denied += cost
	}
	h, most := http.Header{}, v.count
	after := v.at.Add(v.per).Sub(now)
	if v.size > 0 {
		most = v.size
		after = time.Duration((v.size - v.left) / v.count * float64(v.per))
		reset = after.String()
		after = time.Duration((cost - v.left) / v.count * float64(v.per))
	} else {
		reset = fmt.Sprint(math.Ceil(after.Seconds()))
	}
	if v.tells {
		h.Set("X-RateLimit-Limit", fmt.Sprint(most))
		h.Set("X-RateLimit-Remaining", fmt.Sprint(math.Floor(v.left)))
		h.Set("X-RateLimit-Reset", reset)
	}
	if !ok {
		h.Set("Retry-After", fmt.Sprint(math.Ceil(after.Seconds())))
	}
	return h, ok
}

// TestStandaloneWithProvider checks that a standalone process uses all that its provider allows and
// is rarely rejected, whether or not it knows the limit.
func TestStandaloneWithProvider(t *testing.T) {
	for _, tc := range []struct {
		name    string
		vendor  *vendor
		limit   quota.Limit
		refused float64 // maximum share of the sent calls
		used    float64 // minimum share of the allowed calls
	}{
		{"the limit is known", &vendor{count: 100, per: time.Second, size: 100}, quota.Limit{Count: 100, Per: time.Second}, .01, .97},
		{"and the vendor tells", &vendor{count: 100, per: time.Second, size: 100, tells: true}, quota.Limit{Count: 100, Per: time.Second}, .01, .97},
		{"a bucket that tells", &vendor{count: 6000, per: time.Minute, size: 6000, tells: true}, quota.Limit{}, .01, .97},
		{"a window that tells", &vendor{count: 6000, per: time.Minute, tells: true}, quota.Limit{}, .01, .97},
		{"a bucket that only refuses", &vendor{count: 100, per: time.Second, size: 100}, quota.Limit{}, .02, .97},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				const lasts = 5 * time.Minute
				v := tc.vendor
				v.at, v.left = time.Now(), max(v.size, v.count)
				l := limiter(t, quota.Config{Limit: tc.limit})
				end := time.Now().Add(lasts)
				var all sync.WaitGroup
				for range 20 { // could call 400 times a second
					all.Go(func() {
						for time.Now().Before(end) {
							c, err := quota.Begin(t.Context(), l)
							if err != nil {
								t.Error(err)
								return
							}
							time.Sleep(25 * time.Millisecond)
							h, ok := v.answer(1)
							time.Sleep(25 * time.Millisecond)
							c.Answered(h, !ok)
							c.End()
						}
					})
				}
				all.Wait()
				allowed := v.count * lasts.Seconds() / v.per.Seconds()
				t.Logf("%.1f%% is used, and %.2f%% refused; %v", 100*v.served/allowed, 100*v.denied/(v.served+v.denied), l.Explain())
				if used, refused := v.served/allowed, v.denied/(v.served+v.denied); used < tc.used || refused > tc.refused {
					t.Errorf("%.3f of what is allowed is used, and %.3f of it refused", used, refused)
				}
			})
		})
	}
}
