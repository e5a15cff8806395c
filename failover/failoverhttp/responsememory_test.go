package failoverhttp_test

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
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

// failedWait makes calls wait together with an error page each, in the order of sizes. It calls
// meanwhile, and ends the wait. It returns how many callers got their whole page, by its size.
func failedWait(t *testing.T, sizes []int64, meanwhile func()) (whole map[int64]int) {
	next := make(chan int64)
	g, client := waitingClient(t, func(*http.Request) (*http.Response, error) { return errorPage(<-next), nil })
	whole = map[int64]int{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for range sizes {
		wg.Go(func() {
			resp, err := client.RoundTrip(request(t, http.MethodGet, "http://svc.test/", ""))
			if err != nil {
				t.Error(err)
				return
			}
			defer resp.Body.Close()
			n, err := io.Copy(io.Discard, resp.Body)
			mu.Lock()
			defer mu.Unlock()
			if n == resp.ContentLength && err == nil {
				whole[n]++
			} else if n < shortPageBytes || !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("a body of %d bytes ends after %d with %v", resp.ContentLength, n, err)
			}
		})
	}
	for _, size := range sizes {
		synctest.Wait()
		next <- size
	}
	synctest.Wait()
	meanwhile()
	_ = g.Close()
	wg.Wait()
	return whole
}

// shortPageBytes is the size of the longest error page that a waiting call always keeps whole.
const shortPageBytes = 4 << 10

// A page that does not fit ends with an error. Short ones stay whole, however many calls wait.
func TestResponsesOfWaitingCallsShareABound(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const short = 100
		long := callsBeyondBothBudgets()
		sizes := append(slices.Repeat([]int64{pageBytes}, int(long)), slices.Repeat([]int64{shortPageBytes}, short)...)
		heapAtMost := watchHeap(t)
		whole := failedWait(t, sizes, func() {
			wantBudgetFull(t)
			heapAtMost(memoryBound+(long+short)*heapPerCall, "while the calls wait")
		})
		if whole[shortPageBytes] != short {
			t.Errorf("%d of %d short pages are whole", whole[shortPageBytes], short)
		}
		if whole[pageBytes] < 1000 {
			t.Errorf("only %d long pages are whole", whole[pageBytes])
		}
		wantNoWaitMemory(t)
	})
}

// Closing a body may end its pending Read with io.EOF, which must not pass for the end of the page.
func TestStalledPageOfAWaitingCallEndsWithAnError(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g, client := waitingClient(t, func(*http.Request) (*http.Response, error) {
			rest, server := io.Pipe()
			resp := errorPage(-1)
			resp.Body = closeFunc{io.MultiReader(strings.NewReader("begin"), rest), func() { _ = server.Close() }}
			return resp, nil
		})
		client.DrainBytes = -1 // A prefetch would hide the EOF.
		time.AfterFunc(900*ms, func() { _ = g.Close() })
		resp, err := client.RoundTrip(request(t, http.MethodGet, "http://svc.test/", ""))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if page, err := io.ReadAll(resp.Body); string(page) != "begin" || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("the page is %q, and ends with %v", page, err)
		}
	})
}
