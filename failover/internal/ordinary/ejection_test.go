package ordinary

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// timeUntilPodReturns sends five writes a second to three pods, of which one hangs for two minutes. It
// returns how long after its recovery that pod gets a request.
func timeUntilPodReturns(t *testing.T) time.Duration {
	const giveUp = 10 * time.Minute
	pods := podsNamed(3)
	for i := range pods {
		pods[i].URL = "http://" + pods[i].Name
	}
	onset := time.Now().Add(20 * time.Second)
	recovery := onset.Add(2 * time.Minute)
	var returned atomic.Bool
	healthy := respond(func(*http.Request) int { return http.StatusOK })
	base := transport(func(r *http.Request) (*http.Response, error) {
		if r.URL.Host != pods[0].Name || time.Now().Before(onset) {
			return healthy(r)
		}
		if time.Now().Before(recovery) {
			return nil, sleep(r.Context(), time.Hour)
		}
		returned.Store(true)
		return healthy(r)
	})
	write := request(failoverhttp.NewTransport(newGroup(t, failover.Config{Endpoints: pods}), base), http.MethodPost)
	failures(700, 200*ms, 5*time.Second, write)
	for !returned.Load() && time.Since(recovery) < giveUp {
		failures(1, 200*ms, 5*time.Second, write)
	}
	return time.Since(recovery)
}

// At this rate, the next ejection probe is about 30 s away on average. The test takes the mean of many runs,
// because the draws are random.
func TestAnEjectedPodThatGetsOnlyWritesReturnsWithTheNextProbe(t *testing.T) {
	const runs = 20
	var total time.Duration
	for run := range runs {
		inVirtualTime(t, fmt.Sprint(run), func(t *testing.T) { total += timeUntilPodReturns(t) })
	}
	if mean := total / runs; mean > 70*time.Second {
		t.Errorf("the pod has returned after %v on average, want about 30 s", mean)
	}
}
