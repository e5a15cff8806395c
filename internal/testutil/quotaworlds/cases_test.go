package quotaworlds

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// TestCases has worlds that must meet all goals. Each needs a rule that its name describes.
func TestCases(t *testing.T) {
	nettest.SkipUnderRace(t)
	daily := quota.Limit{Count: 1000, Per: day}
	for name, w := range map[string]world{
		"a job uses the reported remainder":    {kind: fixedWindow, limit: daily, stated: true, headers: resetInSeconds, members: 3, load: .75},
		"the remainder ends at the limit":      {kind: fixedWindow, limit: daily, stated: true, headers: resetInSeconds, members: 3, load: 3},
		"a burst waits for the first report":   {kind: fixedWindow, limit: daily, stated: true, headers: withPolicy, members: 1, load: .5, bursts: 3},
		"a hang does not end the reports":      {kind: tokenBucket, limit: quota.Limit{Count: 50_000, Per: time.Hour}, cost: 500, stated: true, headers: resetInSeconds, members: 10, load: .5, fault: hang},
		"reports arrive in any order":          {kind: fixedWindow, limit: quota.Limit{Count: 20, Per: 10 * time.Second}, stated: true, headers: withPolicy, members: 1, load: 3},
		"a call tests the reset":               {kind: fixedWindow, limit: quota.Limit{Count: 20, Per: 5 * time.Second}, headers: resetInSeconds, members: 1, load: .75, bursts: 1},
		"a window ends after a duration":       {kind: fixedWindow, limit: quota.Limit{Count: 600, Per: time.Minute}, headers: resetAsDuration, members: 3, load: .5},
		"a full sliding window is not stale":   {kind: slidingWindow, limit: quota.Limit{Count: 300, Per: 10 * time.Second}, headers: withPolicy, members: 1, load: 1.5},
		"calls wait for slots after a hang":    {kind: concurrency, limit: quota.Limit{Count: 30}, stated: true, headers: noHeaders, members: 3, load: .01, fault: hang},
		"a first call needs no saved capacity": {kind: tokenBucket, limit: quota.Limit{Count: 60_000, Per: time.Minute}, cost: 20_000, stated: true, headers: noHeaders, members: 1, load: .5},
	} {
		t.Run(name, func(t *testing.T) {
			w.cost = max(w.cost, 1)
			w.latency = 200 * time.Millisecond
			v := judge(t, &w)
			if text := v.misses(); text != "" {
				t.Error(text)
			}
		})
	}
}
