package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	memoryBound = 64 << 20

	// heapPerCall is a generous estimate of what a call needs apart from its buffers.
	heapPerCall = 32 << 10
)

// blanks is an endless reader that takes no memory.
type blanks struct{}

func (blanks) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func blankBody(size int64) io.ReadCloser { return io.NopCloser(io.LimitReader(blanks{}, size)) }

// blankUpload returns a request with a GetBody of its own.
func blankUpload(ctx context.Context, size, length int64) *http.Request {
	req, _ := http.NewRequestWithContext(failoverhttp.WithResend(ctx), http.MethodPut, "http://svc/", blankBody(size))
	req.ContentLength = length
	req.GetBody = func() (io.ReadCloser, error) { return blankBody(size), nil }
	return req
}

func wantBytes(t *testing.T, body io.ReadCloser, size int64) {
	t.Helper()
	defer body.Close()
	if n, err := io.Copy(io.Discard, body); n != size || err != nil {
		t.Errorf("got %d of %d bytes, and the error %v", n, size, err)
	}
}

// watchHeap returns a function that checks by how much the live heap has grown, once all goroutines
// are blocked.
func watchHeap(t *testing.T) (atMost func(limit int64, when string)) {
	live := func() int64 {
		synctest.Wait()
		runtime.GC()
		runtime.GC() // This one empties the pools.
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := live()
	return func(limit int64, when string) {
		t.Helper()
		grown := live() - before
		t.Logf("%.1f MB %s", float64(grown)/1e6, when)
		if grown > limit {
			t.Errorf("the calls hold %d bytes %s, want at most %d", grown, when, limit)
		}
	}
}

func wantNoHedgeMemory(t *testing.T) {
	t.Helper()
	if used := failoverhttp.HedgeMemory(); used != 0 {
		t.Errorf("%d bytes are still charged for hedges", used)
	}
}

// manyCalls returns the number of calls for a test of memory, which is ten times as high with SLOW=1.
func manyCalls(usual int64) int64 {
	if testenv.Slow() {
		return 10 * usual
	}
	return usual
}

// hedgeEveryCall returns a configuration in which only memory limits hedges and retries.
func hedgeEveryCall() failover.Config {
	c := hedgeAfterASecond()
	c.Retry.Budget = retry.NewBudget(retry.BudgetConfig{Burst: 10_000})
	return c
}

func TestHedgeMemoryIsBoundedAndFreed(t *testing.T) {
	for name, tt := range map[string]struct{ size, length, whileWaiting int64 }{
		"known length":   {4e6, 4e6, memoryBound},
		"unknown length": {4e6, -1, memoryBound},
		"too large":      {5e6, -1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				answer := make(chan struct{})
				s := newSetup(t, hedgeEveryCall(), stub(func(r *http.Request) (*http.Response, error) {
					_, _ = r.GetBody() // net/http forgets some of these.
					wantBytes(t, r.Body, tt.size)
					<-answer
					return respond(200), nil
				}), "http://a")
				calls := manyCalls(50)
				heapAtMost := watchHeap(t)
				finish := make(chan struct{})
				var wg sync.WaitGroup
				for range calls {
					wg.Go(func() {
						resp, err := s.transport.RoundTrip(blankUpload(t.Context(), tt.size, tt.length))
						<-finish
						read(t, resp, err)
					})
				}
				heapAtMost(tt.whileWaiting+calls*heapPerCall, "before the responses")
				close(answer)
				heapAtMost(calls*heapPerCall, "while the responses are open")
				wantNoHedgeMemory(t)
				close(finish)
				wg.Wait()
			})
		})
	}
}

// TestCallsBeyondHedgeMemoryAreRetried has a primary that fails after two seconds.
func TestCallsBeyondHedgeMemoryAreRetried(t *testing.T) {
	const calls, size = 20, 4_000_000
	virtualtime.Test(t, func(t *testing.T) {
		began := time.Now()
		var hedges atomic.Int32
		s := newSetup(t, hedgeEveryCall(), stub(func(r *http.Request) (*http.Response, error) {
			wantBytes(t, r.Body, size)
			if r.URL.Host == "a" {
				time.Sleep(2 * time.Second) // The server is slow.
				return respond(503), nil
			}
			if time.Since(began) < 2*time.Second {
				hedges.Add(1)
			}
			return respond(200), nil
		}), "http://a", "http://b")
		var wg sync.WaitGroup
		for range calls {
			wg.Go(func() { wantOK(t, s, blankUpload(t.Context(), size, size)) })
		}
		wg.Wait()
		if got := hedges.Load(); got != memoryBound/size {
			t.Errorf("%d calls were hedged, want %d", got, memoryBound/size)
		}
		wantNoHedgeMemory(t)
	})
}

func TestRetryFreesTheHedgeBuffer(t *testing.T) {
	const size = 1e6
	virtualtime.Test(t, func(t *testing.T) {
		wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
			wantBytes(t, r.Body, size)
			if r.URL.Host == "a" {
				return respond(503), nil
			}
			wantNoHedgeMemory(t)
			return respond(200), nil
		}), "http://a", "http://b"), blankUpload(t.Context(), size, size))
	})
}

func TestUploadThatOutlastsItsCallKeepsNoBuffer(t *testing.T) {
	const size = 4e6
	virtualtime.Test(t, func(t *testing.T) {
		var sent io.ReadCloser
		var beginning int64
		s := newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
			sent = r.Body
			beginning = int64(len(readSome(sent)))
			return respond(200), nil
		}), "http://a")
		heapAtMost := watchHeap(t)
		wantOK(t, s, blankUpload(t.Context(), size, size))
		heapAtMost(size/4, "after the response")
		wantBytes(t, sent, size-beginning)
	})
}

// stallingPrimary reads the whole body of each request, but only the host b responds.
func stallingPrimary(t *testing.T, size int64) http.RoundTripper {
	return stub(func(r *http.Request) (*http.Response, error) {
		wantBytes(t, r.Body, size)
		if r.URL.Host == "b" {
			resp := respond(200)
			resp.Request = r
			return resp, nil
		}
		select {
		case <-r.Context().Done():
		case <-time.After(time.Minute):
			t.Error("there was no hedge")
		}
		return nil, errors.ErrUnsupported
	})
}

func TestResponseOfAHedgeKeepsNoBuffer(t *testing.T) {
	const size = 4e6
	virtualtime.Test(t, func(t *testing.T) {
		s := newSetup(t, hedgeAfterASecond(), stallingPrimary(t, size), "http://a", "http://b")
		heapAtMost := watchHeap(t)
		resp, err := s.transport.RoundTrip(blankUpload(t.Context(), size, size))
		heapAtMost(size/4, "while the response is open")
		read(t, resp, err)
	})
}

// TestUploadsOfUnknownLengthNearTheBoundAreHedged checks that spare capacity takes little of the bound.
func TestUploadsOfUnknownLengthNearTheBoundAreHedged(t *testing.T) {
	const total = 56 << 20
	for _, size := range []int64{200 << 10, 1 << 20} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newSetup(t, hedgeEveryCall(), stallingPrimary(t, size), "http://a", "http://b")
			var wg sync.WaitGroup
			for range total / size {
				wg.Go(func() { wantOK(t, s, blankUpload(t.Context(), size, -1)) })
			}
			wg.Wait()
			wantNoHedgeMemory(t)
		})
	}
}
