package overload

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
)

// sheddingServer serves 200 requests a second, and half as many from 5 s to 15 s. It rejects those
// that would wait for more than 200 ms.
type sheddingServer struct {
	mu            sync.Mutex
	start, idleAt time.Time
}

func (s *sheddingServer) enqueue() (latency time.Duration, status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := max(time.Until(s.idleAt), 0)
	if wait > 200*ms {
		return 0, http.StatusServiceUnavailable
	}
	work := 5 * ms
	if age := time.Since(s.start); 5*time.Second < age && age < 15*time.Second {
		work *= 2
	}
	s.idleAt = time.Now().Add(wait + work)
	return wait + work + 15*ms, http.StatusOK
}

// Plain calls would lose about 580. New calls go first, and leave room for 200 others within the deadline.
func TestShedCallsAreServedLater(t *testing.T) {
	calltest.InVirtualTime(t, "eight replicas", func(t *testing.T) {
		server := sheddingServer{start: time.Now()}
		base := calltest.Respond(func(*http.Request) int {
			latency, status := server.enqueue()
			time.Sleep(latency)
			return status
		})
		var replicas []http.RoundTripper
		for range 8 {
			g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "http://a"}}, Retry: retry.Policy{AttemptTimeout: time.Second}})
			replicas = append(replicas, failoverhttp.NewTransport(g, base))
		}
		var mu sync.Mutex
		random := rand.New(rand.NewPCG(1, 1))
		failed := calltest.Failures(4800, time.Second/160, 5*time.Second, func(ctx context.Context) error {
			mu.Lock()
			via := replicas[random.IntN(len(replicas))]
			mu.Unlock()
			return calltest.Request(via, http.MethodGet)(ctx)
		})
		t.Logf("%d calls have failed", failed)
		if failed > 520 {
			t.Error("want at most 520")
		}
	})
}
