package failoverhttp_test

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// TestRetryUntilServerStarts shows how to configure calls that should wait for a server which
// starts late: enough attempts, a budget for them, a breaker that does not reject them, and the
// retryable errors.
func TestRetryUntilServerStarts(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPut} {
		var n atomic.Int32
		base := stub(func(*http.Request) (*http.Response, error) {
			switch k := n.Add(1); {
			case k <= 20:
				return nil, errors.New("connection refused")
			case k <= 40:
				return respond(http.StatusInternalServerError), nil
			}
			return respond(http.StatusOK), nil
		})
		s := newSetup(t, failover.Config{
			Retry:   retry.Policy{MaxAttempts: 100, BaseDelay: time.Microsecond, MaxDelay: time.Microsecond},
			Budget:  retry.BudgetConfig{Burst: 100},
			Breaker: breaker.Config{ConsecutiveFailures: 100, MinRequests: -1},
		}, base, "http://a")
		s.transport.RetryStatus = func(code int) bool { return code >= 500 }
		req := request(t, method, "http://svc/", "x")
		req = req.WithContext(failoverhttp.WithResend(req.Context()))
		if code, _ := read2(s.client.Do(req))(t); code != 200 || n.Load() != 41 {
			t.Errorf("%s: got %d after %d attempts", method, code, n.Load())
		}
	}
}
