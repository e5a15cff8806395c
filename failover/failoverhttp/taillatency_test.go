package failoverhttp_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// crowd makes calls with four workers. Each call has its number, from 1, in the header X-Call.
// crowd returns how long the calls took, in rising order.
func crowd(t *testing.T, client *http.Client, calls int) (took []time.Duration) {
	t.Helper()
	took = make([]time.Duration, calls)
	var workers sync.WaitGroup
	for w := range 4 {
		workers.Go(func() {
			for i := w; i < calls; i += 4 {
				req := request(t, "GET", "http://svc/", "")
				req.Header.Set("X-Call", strconv.Itoa(i+1))
				start := time.Now()
				resp, err := client.Do(req)
				if err != nil {
					t.Error(err)
					return
				}
				_, _ = io.Copy(io.Discard, resp.Body)
				_ = resp.Body.Close()
				took[i] = time.Since(start)
			}
		})
	}
	workers.Wait()
	slices.Sort(took)
	return took
}

// If a server is slow now and then, hedges make the slowest calls faster. If it is always slow,
// there are only as many hedges as the budget allows.
func TestHedgesCutTheTail(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name         string
		slow         time.Duration // long if it is cut short, so that a busy machine makes no difference
		calls, every int           // the first attempt is slow for one call in `every`
		hedge        *retry.Hedge
		most         int // maximum number of requests
	}{
		{"none", 200 * ms, 300, 19, nil, 300},
		{"hedged", 5 * time.Second, 300, 19, &retry.Hedge{Delay: 200 * ms}, 300 + 300/10 + 10 + 1}, // a delay that no other call reaches
		{"always slow", 200 * ms, 40, 1, &retry.Hedge{Delay: 20 * ms}, 40 + 40/10 + 10 + 1},
	} {
		var mu sync.Mutex
		seen := map[int]bool{}
		requests := 0
		srv := server(t, func(_ int, w http.ResponseWriter, r *http.Request) {
			call, _ := strconv.Atoi(r.Header.Get("X-Call"))
			mu.Lock()
			requests++
			again := seen[call]
			seen[call] = true
			mu.Unlock()
			if call%tc.every == 0 && (!again || tc.every == 1) {
				select {
				case <-time.After(tc.slow):
				case <-r.Context().Done():
				}
			}
		})
		s := newSetup(t, failover.Config{Retry: retry.Policy{Hedge: tc.hedge}, Budget: retry.BudgetConfig{Ratio: .1, Burst: 10}}, nil, srv.URL)
		took := crowd(t, s.client, tc.calls)
		p50, p99 := took[tc.calls/2], took[tc.calls*99/100]
		srv.Close()
		mu.Lock()
		defer mu.Unlock()
		t.Logf("%s: the slowest hundredth of calls takes %d ms and more, half of them %.1f ms; %.0f %% more requests than calls",
			tc.name, p99.Milliseconds(), p50.Seconds()*1000, 100*float64(requests-tc.calls)/float64(tc.calls))
		if cut := p99 < tc.slow*3/4; cut != (tc.name == "hedged") {
			t.Errorf("%s: p99 is %v", tc.name, p99)
		}
		if requests > tc.most {
			t.Errorf("%s: %d requests, want %d at most", tc.name, requests, tc.most)
		}
	}
}

// TestConnectionsOfBothAreReused checks that the response of an attempt that fails while its hedge
// is in flight is drained, so that both connections can be reused.
func TestConnectionsOfBothAreReused(t *testing.T) {
	hedged, failed := make(chan struct{}), make(chan struct{})
	srv, conns := counting(t, func(n int, w http.ResponseWriter, r *http.Request) {
		switch n {
		case 1:
			<-hedged
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = w.Write(make([]byte, 10_000))
		case 2:
			close(hedged)
			<-failed
		}
	})
	c := hedging()
	first := sync.OnceFunc(func() { close(failed) }) // on a busy machine the hedge may arrive before the first attempt
	c.Retry.Hooks.AttemptEnd = func(context.Context, retry.Attempt, error) { first() }
	s := newSetup(t, c, nil, srv.URL)
	idle := make(chan error, 2)
	trace := &httptrace.ClientTrace{PutIdleConn: func(err error) { idle <- err }}
	req := request(t, "GET", "http://svc/", "")
	req = req.WithContext(httptrace.WithClientTrace(req.Context(), trace))
	if code, _ := read2(s.client.Do(req))(t); code != 200 {
		t.Errorf("got %d", code)
	}
	for range 2 {
		select {
		case err := <-idle:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(10 * time.Second):
			t.Fatal("a connection did not come free")
		}
	}
	if n := conns.Load(); n != 2 {
		t.Errorf("%d connections", n)
	}
}
