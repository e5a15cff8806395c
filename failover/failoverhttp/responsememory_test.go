package failoverhttp_test

import (
	"io"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// pageBytes is the size of an error page that is just within the default DrainBytes.
const pageBytes = 60_000

func errorPage(size int64) *http.Response {
	resp := respond(http.StatusServiceUnavailable, "Retry-After", "1")
	resp.Body, resp.ContentLength = blankBody(size), size
	return resp
}

// callsBeyondBothBudgets returns a number of calls whose error pages need more than twice memoryBound.
func callsBeyondBothBudgets() int64 {
	if testenv.Slow() {
		return 9000
	}
	return 2500
}

// wantBudgetFull checks the memory that is charged for responses.
func wantBudgetFull(t *testing.T) {
	t.Helper()
	synctest.Wait()
	if used := failoverhttp.WaitMemory(); used > memoryBound || used < memoryBound-1<<20 {
		t.Errorf("%d bytes are charged for responses, want nearly %d", used, memoryBound)
	}
}

func wantNoWaitMemory(t *testing.T) {
	t.Helper()
	if used := failoverhttp.WaitMemory(); used != 0 {
		t.Errorf("%d bytes are still charged for responses", used)
	}
}

// TestPrefetchesShareABound checks that the caller still gets each page whole.
func TestPrefetchesShareABound(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := failover.Config{Queue: failover.QueueConfig{MaxWait: -1}}
		c.Retry.MaxAttempts = 2
		c.Retry.Budget = retry.NewBudget(retry.BudgetConfig{Burst: 10_000})
		s := newSetup(t, c, stub(func(*http.Request) (*http.Response, error) {
			time.Sleep(time.Millisecond) // All calls are in flight together.
			return errorPage(pageBytes), nil
		}), "http://a")
		calls := callsBeyondBothBudgets()
		heapAtMost := watchHeap(t)
		var wg sync.WaitGroup
		for range calls {
			wg.Go(func() {
				if resp, err := s.transport.RoundTrip(request(t, http.MethodGet, "http://svc/", "")); err == nil {
					wantBytes(t, io.NopCloser(resp.Body), pageBytes) // The refund must not wait for Close.
				}
			})
		}
		time.Sleep(500 * time.Millisecond) // The calls are in their backoff.
		wantBudgetFull(t)
		heapAtMost(memoryBound+calls*heapPerCall, "during the backoff")
		wg.Wait()
		wantNoWaitMemory(t)
	})
}

// The first DrainBytes of a waiting call's response always fit, however many calls wait.
func TestShortResponsesOfWaitingCallsStayWhole(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		turn := make(chan struct{})
		g, client := waitingClient(t, func(*http.Request) (*http.Response, error) {
			<-turn
			return errorPage(pageBytes), nil
		})
		calls := callsBeyondBothBudgets()
		heapAtMost := watchHeap(t)
		var wg sync.WaitGroup
		for range calls {
			wg.Go(func() {
				resp, err := client.RoundTrip(request(t, http.MethodGet, "http://svc.test/", ""))
				if err != nil {
					t.Error(err)
					return
				}
				defer resp.Body.Close()
				if n, err := io.Copy(io.Discard, resp.Body); n != pageBytes || err != nil {
					t.Errorf("a body ends after %d bytes with %v", n, err)
				}
			})
		}
		for range calls {
			synctest.Wait()
			turn <- struct{}{}
		}
		synctest.Wait()
		heapAtMost(memoryBound+calls*(72<<10+heapPerCall), "while the calls wait")
		_ = g.Close()
		wg.Wait()
		wantNoWaitMemory(t)
	})
}
