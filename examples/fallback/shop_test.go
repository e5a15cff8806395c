package fallback

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
	"github.com/murmuration-go/murmuration/retry"
)

// newShop must be called inside synctest.Test, so that the group's timers use virtual time.
func newShop(t *testing.T, cluster failover.Cluster, base http.RoundTripper) *Shop {
	t.Helper()
	shop, err := NewShop(cluster, base)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = shop.Close() })
	return shop
}

// catalog starts a server in memory that responds with 503 until the outage is over. It returns a
// transport that sends the requests for any host there.
func catalog(t *testing.T, outage time.Duration) http.RoundTripper {
	recovery := time.Now().Add(outage)
	server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case time.Now().Before(recovery):
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path == "/price":
			fmt.Fprint(w, "4.50")
		default:
			fmt.Fprint(w, "tea")
		}
	}))
	return server.Client().Transport
}

// Without retry.WithFailFast the fallback would still be returned, so the test checks the time too.
func TestFallbackComesAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := gossiptest.For(t)
		shop := newShop(t, cluster, catalog(t, 0))
		if got := shop.Suggestion(t.Context()); got != "tea" {
			t.Errorf("the suggestion before the outage is %q, want tea", got)
		}

		cluster.Dim("catalog", "primary", 0)
		began := time.Now()
		if got := shop.Suggestion(t.Context()); got != "bestseller" {
			t.Errorf("the suggestion in the outage is %q, want the fallback", got)
		}
		if took := time.Since(began); took > 300*time.Millisecond {
			t.Errorf("the fallback took %v", took)
		}
	})
}

func TestPriceSurvivesAShortOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shop := newShop(t, nil, catalog(t, 5*time.Second))
		if got, err := shop.Price(t.Context()); got != "4.50" {
			t.Errorf("the price is %q (%v), want 4.50", got, err)
		}
	})
}

// refusing is a stub for a catalog that accepts no connection.
type refusing struct{}

func (refusing) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

func TestLongOutageOpensTheBreaker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shop := newShop(t, nil, refusing{})
		for range 20 {
			if _, err := shop.Price(retry.WithFailFast(t.Context())); errors.Is(err, breaker.ErrOpen) {
				return
			}
		}
		t.Error("20 calls have failed, and the breaker has rejected none")
	})
}
