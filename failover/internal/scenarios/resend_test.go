package scenarios

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
)

// failsAtFirst returns a GET request to a server that responds with the given status for a second.
func failsAtFirst(t *testing.T, policy retry.Policy, status int) func() error {
	recovery := time.Now().Add(time.Second)
	g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "http://a"}}, Retry: policy})
	get := calltest.Request(failoverhttp.NewTransport(g, calltest.Respond(func(*http.Request) int {
		if time.Now().Before(recovery) {
			time.Sleep(10 * time.Millisecond)
			return status
		}
		return http.StatusOK
	})), http.MethodGet)
	return func() error { return get(t.Context()) }
}

// The batch is larger than the budget, and no other call earns a token.
func TestABatchOutwaitsAShortFaultWithoutTokens(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		calltest.InVirtualTime(t, http.StatusText(status), func(t *testing.T) {
			get := failsAtFirst(t, retry.Policy{}, status)
			var batch sync.WaitGroup
			for range 200 {
				batch.Go(func() {
					if err := get(); err != nil {
						t.Error(err)
					}
				})
			}
			batch.Wait()
		})
	}
}

func TestACallWithoutADeadlineUsesItsLastAttemptInAShortOutage(t *testing.T) {
	calltest.InVirtualTime(t, "three attempts", func(t *testing.T) {
		get := failsAtFirst(t, retry.Policy{MaxAttempts: 3}, http.StatusServiceUnavailable)
		if err := get(); err != nil {
			t.Error(err)
		}
	})
}
