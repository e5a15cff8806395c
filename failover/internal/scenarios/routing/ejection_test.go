package routing

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// timeUntilPodReturns sends five writes a second to three pods, of which one hangs for two minutes. It
// returns how long after its recovery that pod gets a request.
func timeUntilPodReturns(t *testing.T) time.Duration {
	const giveUp = 10 * time.Minute
	pods := calltest.Pods(3)
	for i := range pods {
		pods[i].URL = "http://" + pods[i].Name
	}
	onset := time.Now().Add(20 * time.Second)
	recovery := onset.Add(2 * time.Minute)
	var returned atomic.Bool
	healthy := calltest.Respond(func(*http.Request) int { return http.StatusOK })
	base := calltest.Transport(func(r *http.Request) (*http.Response, error) {
		if r.URL.Host != pods[0].Name || time.Now().Before(onset) {
			return healthy(r)
		}
		if time.Now().Before(recovery) {
			return nil, calltest.Sleep(r.Context(), time.Hour)
		}
		returned.Store(true)
		return healthy(r)
	})
	write := calltest.Request(failoverhttp.NewTransport(calltest.NewGroup(t, failover.Config{Endpoints: pods}), base), http.MethodPost)
	calltest.Failures(700, 200*ms, 5*time.Second, write)
	for !returned.Load() && time.Since(recovery) < giveUp {
		calltest.Failures(1, 200*ms, 5*time.Second, write)
	}
	return time.Since(recovery)
}

// At this rate, the next ejection probe is about 30 s away on average. The test takes the mean of many runs,
// because the draws are random.
func TestAnEjectedPodThatGetsOnlyWritesReturnsWithTheNextProbe(t *testing.T) {
	testenv.ThoroughOnly(t)
	const runs = 20
	var total time.Duration
	for run := range runs {
		calltest.InVirtualTime(t, fmt.Sprint(run), func(t *testing.T) { total += timeUntilPodReturns(t) })
	}
	if mean := total / runs; mean > 70*time.Second {
		t.Errorf("the pod has returned after %v on average, want about 30 s", mean)
	}
}

// dropsRequests sends writes to pods at random intervals. After 20 s, the first few pods drop all requests
// for a time. It returns the failed calls, and the first pod's share of the calls from 10 to 20 s after
// its recovery.
func dropsRequests(t *testing.T, pods []failover.Endpoint, bad int, rate float64, outage time.Duration) (failed int, share float64) {
	for i := range pods {
		pods[i].URL = "http://" + pods[i].Name
	}
	onset := time.Now().Add(20 * time.Second)
	recovery := onset.Add(outage)
	var atFirst, atAll, lost atomic.Int32
	healthy := calltest.Respond(func(*http.Request) int { return http.StatusOK })
	base := calltest.Transport(func(r *http.Request) (*http.Response, error) {
		pod := slices.IndexFunc(pods, func(e failover.Endpoint) bool { return e.Name == r.URL.Host })
		if pod < bad && time.Now().After(onset) && time.Now().Before(recovery) {
			return nil, calltest.Sleep(r.Context(), time.Hour)
		}
		if time.Since(recovery) > 10*time.Second {
			atAll.Add(1)
			if pod == 0 {
				atFirst.Add(1)
			}
		}
		time.Sleep(20 * ms)
		return healthy(r)
	})
	write := calltest.Request(failoverhttp.NewTransport(calltest.NewGroup(t, failover.Config{Endpoints: pods}), base), http.MethodPost)
	var calls sync.WaitGroup
	for time.Since(recovery) < 20*time.Second {
		calls.Go(func() { lost.Add(int32(calltest.Failures(1, 0, 5*time.Second, write))) })
		time.Sleep(time.Duration(random.ExpFloat64() / rate * float64(time.Second)))
	}
	calls.Wait()
	return int(lost.Load()), float64(atFirst.Load()) / float64(atAll.Load())
}

// If the calls that the balancer gives the pod were withheld, its ejection would last for half a minute.
func TestAPodThatHasDroppedRequestsGetsItsShareBackSoon(t *testing.T) {
	const runs = 20
	var total float64
	for run := range runs {
		calltest.InVirtualTime(t, fmt.Sprint(run), func(t *testing.T) {
			_, share := dropsRequests(t, calltest.Pods(2), 1, 30, 4*time.Second)
			total += share
		})
	}
	if mean := total / runs; mean < .3 {
		t.Errorf("the pod has got %.2f of the calls on average, want about half", mean)
	}
}

// Ejection moves only a part of the calls in these cases.
func TestCallsLeaveHangingPodsThatTheBalancerDoesNotAvoid(t *testing.T) {
	testenv.ThoroughOnly(t)
	for name, c := range map[string]struct {
		pods, bad int
		rate      float64
		limit     int
	}{
		"a pile-up at one of two": {pods: 2, bad: 1, rate: 400, limit: 75},
		"five of six":             {pods: 6, bad: 5, rate: 50, limit: 60},
	} {
		const runs = 3
		total := 0
		for range runs {
			calltest.InVirtualTime(t, name, func(t *testing.T) {
				failed, _ := dropsRequests(t, calltest.Pods(c.pods), c.bad, c.rate, 5*time.Second)
				total += failed
			})
		}
		if mean := total / runs; mean > c.limit {
			t.Errorf("%s: %d calls have failed on average, want at most %d", name, mean, c.limit)
		}
	}
}
