package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/retry"
)

// waitingClient returns a transport with the README's configuration.
func waitingClient(t *testing.T, base stub) (*failover.Group, *failoverhttp.Transport) {
	g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: "http://svc.test"}}, Retry: retry.Policy{AttemptTimeout: time.Second}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g, failoverhttp.NewTransport(g, base)
}

// statusWithin makes a request with a deadline of 10 s, and returns its status, or 0 after an
// error.
func statusWithin(t *testing.T, client http.RoundTripper, method, path string) int {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	resp, err := client.RoundTrip(request(t, method, "http://svc.test"+path, "").WithContext(ctx))
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

// TestPostWaitsBeforeItIsSent has a proxy return 502 for 3 s, which the GET requests detect.
func TestPostWaitsBeforeItIsSent(t *testing.T) {
	inBubble(t, "502", func(t *testing.T) {
		back := time.Now().Add(3 * time.Second)
		var posts atomic.Int64
		_, client := waitingClient(t, func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost {
				posts.Add(1)
			}
			if time.Now().Before(back) {
				return respond(http.StatusBadGateway), nil
			}
			return respond(http.StatusOK), nil
		})
		var all sync.WaitGroup
		for i := range 25 {
			method := http.MethodPost
			if i < 5 {
				method = http.MethodGet
			}
			all.Go(func() {
				if code := statusWithin(t, client, method, "/"); code != http.StatusOK {
					t.Errorf("%s %d ends with %d", method, i, code)
				}
			})
			time.Sleep(20 * time.Millisecond)
		}
		if all.Wait(); posts.Load() != 20 {
			t.Errorf("20 POST requests were sent %d times", posts.Load())
		}
	})
}

func TestPostIsNotSentAgainFromTheQueue(t *testing.T) {
	inBubble(t, "503", func(t *testing.T) {
		var sent sync.Map
		_, client := waitingClient(t, func(r *http.Request) (*http.Response, error) {
			if _, again := sent.LoadOrStore(r.URL.Path, true); again {
				t.Errorf("%s was sent again", r.URL.Path)
			}
			return respond(http.StatusServiceUnavailable), nil
		})
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() { statusWithin(t, client, http.MethodPost, "/"+strings.Repeat("x", i)) })
			time.Sleep(50 * time.Millisecond)
		}
		all.Wait()
	})
}

// TestWaitingCallHoldsNoConnection checks that the body of a failed attempt is closed during the
// wait, and that the caller still gets the last one.
func TestWaitingCallHoldsNoConnection(t *testing.T) {
	for name, size := range map[string]int{"a short body": 10, "a body beyond DrainBytes": 1 << 20, "the longest body": 16 << 20, "too long a body": 17 << 20} {
		inBubble(t, name, func(t *testing.T) {
			var open atomic.Int64
			g, client := waitingClient(t, func(*http.Request) (*http.Response, error) {
				resp := respond(http.StatusServiceUnavailable, "Retry-After", "1")
				open.Add(1)
				resp.Body, resp.ContentLength = countedBody{strings.NewReader(strings.Repeat("x", size)), &open}, -1
				return resp, nil
			})
			time.AfterFunc(900*time.Millisecond, func() {
				if g.Explain().Waiting != 1 || open.Load() != 0 {
					t.Errorf("%d calls wait, and %d bodies are open", g.Explain().Waiting, open.Load())
				}
				_ = g.Close()
			})
			resp, err := client.RoundTrip(request(t, http.MethodGet, "http://svc.test/", ""))
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if cut := size > 16<<20; resp.StatusCode != http.StatusServiceUnavailable || errors.Is(err, io.ErrUnexpectedEOF) != cut || (len(body) == size) == cut {
				t.Errorf("status %d with %d bytes: %v", resp.StatusCode, len(body), err)
			}
		})
	}
}

type countedBody struct {
	io.Reader
	open *atomic.Int64
}

func (b countedBody) Close() error { b.open.Add(-1); return nil }

func TestJobWaitsForARateLimit(t *testing.T) {
	inBubble(t, "429", func(t *testing.T) {
		limit, sent := rate.NewLimiter(4, 2), 0
		_, client := waitingClient(t, func(*http.Request) (*http.Response, error) {
			if sent++; !limit.Allow() {
				return respond(http.StatusTooManyRequests), nil
			}
			return respond(http.StatusOK), nil
		})
		for i := range 200 {
			if code := statusWithin(t, client, http.MethodGet, "/"); code != http.StatusOK {
				t.Fatalf("item %d ends with %d", i, code)
			}
		}
		if sent > 600 {
			t.Errorf("200 items took %d requests", sent)
		}
	})
}

// TestFullServerKeepsTheBreakerClosed offers five times its capacity to a server with two slots.
func TestFullServerKeepsTheBreakerClosed(t *testing.T) {
	inBubble(t, "503", func(t *testing.T) {
		slots := make(chan struct{}, 2)
		g, client := waitingClient(t, func(*http.Request) (*http.Response, error) {
			select {
			case slots <- struct{}{}:
				defer func() { <-slots }()
				time.Sleep(400 * time.Millisecond)
				return respond(http.StatusOK), nil
			default:
				return respond(http.StatusServiceUnavailable), nil
			}
		})
		var all sync.WaitGroup
		var served atomic.Int64
		for i := range 760 {
			all.Go(func() {
				if statusWithin(t, client, http.MethodGet, "/") == http.StatusOK {
					served.Add(1)
				}
			})
			if time.Sleep(41 * time.Millisecond); i < 10 {
				time.Sleep(400 * time.Millisecond)
			}
		}
		all.Wait()
		if served.Load() < 160 {
			t.Errorf("%d calls succeed, and 160 plain ones would", served.Load())
		}
		for _, d := range grouptest.Decisions(g) {
			if d.State == "open" {
				t.Fatalf("the breaker has opened: %v", d.Evidence)
			}
		}
	})
}

// TestPauseOfOnePathHoldsNoOthers has three requests for one path get a 503 with a long
// Retry-After.
func TestPauseOfOnePathHoldsNoOthers(t *testing.T) {
	inBubble(t, "503", func(t *testing.T) {
		_, client := waitingClient(t, func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == "/export" {
				return respond(http.StatusServiceUnavailable, "Retry-After", "9"), nil
			}
			return respond(http.StatusOK), nil
		})
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() { statusWithin(t, client, http.MethodGet, "/export") })
		}
		for range 20 {
			time.Sleep(100 * time.Millisecond)
			began := time.Now()
			if code := statusWithin(t, client, http.MethodGet, "/"); code != http.StatusOK || time.Since(began) > 300*time.Millisecond {
				t.Errorf("status %d after %v", code, time.Since(began))
			}
		}
		all.Wait()
	})
}

// TestRandomErrorsAreRetriedQuickly uses a healthy server with widely varying latency, which must
// not be mistaken for an overloaded one.
func TestRandomErrorsAreRetriedQuickly(t *testing.T) {
	inBubble(t, "503", func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		_, client := waitingClient(t, func(*http.Request) (*http.Response, error) {
			if random.IntN(20) == 0 {
				return respond(http.StatusServiceUnavailable), nil
			}
			time.Sleep(time.Duration([]int{10, 10, 10, 100}[random.IntN(4)]) * time.Millisecond)
			return respond(http.StatusOK), nil
		})
		began := time.Now()
		for range 2000 {
			statusWithin(t, client, http.MethodGet, "/")
		}
		if took := time.Since(began); took > 100*time.Second {
			t.Errorf("the calls took %v, and their responses about 65 s", took)
		}
	})
}

func TestNothingBut429FailsFastInTheEnd(t *testing.T) {
	inBubble(t, "429", func(t *testing.T) {
		_, client := waitingClient(t, func(*http.Request) (*http.Response, error) { return respond(http.StatusTooManyRequests), nil })
		for i := range 10 {
			began := time.Now()
			if code := statusWithin(t, client, http.MethodGet, "/"); code != http.StatusTooManyRequests || i > 0 && time.Since(began) > time.Second {
				t.Errorf("call %d ends with %d after %v", i, code, time.Since(began))
			}
			time.Sleep(3 * time.Second)
		}
	})
}

// TestCopiedResponsesAreBounded has calls wait with 100 MiB of error pages.
func TestCopiedResponsesAreBounded(t *testing.T) {
	page := strings.Repeat("x", 1<<20)
	unavailable := func() *http.Response {
		resp := respond(http.StatusServiceUnavailable, "Retry-After", "1")
		resp.Body, resp.ContentLength = io.NopCloser(strings.NewReader(page)), int64(len(page))
		return resp
	}
	inBubble(t, "returned", func(t *testing.T) {
		const calls = 100
		turn := make(chan struct{})
		g, client := waitingClient(t, func(*http.Request) (*http.Response, error) {
			<-turn
			return unavailable(), nil
		})
		var all sync.WaitGroup
		var whole atomic.Int64
		for range calls {
			all.Go(func() {
				resp, err := client.RoundTrip(request(t, http.MethodGet, "http://svc.test/", ""))
				if err != nil {
					t.Error(err)
					return
				}
				t.Cleanup(func() { _ = resp.Body.Close() }) // the memory must be refunded before that
				switch n, err := io.Copy(io.Discard, resp.Body); {
				case err == nil && n == int64(len(page)):
					whole.Add(1)
				case !errors.Is(err, io.ErrUnexpectedEOF) || n < shortPageBytes:
					t.Errorf("a body ends after %d bytes with %v", n, err)
				}
			})
		}
		for range calls {
			synctest.Wait()
			turn <- struct{}{}
		}
		synctest.Wait()
		_ = g.Close()
		if all.Wait(); whole.Load() < 60 || whole.Load() > 68 {
			t.Errorf("%d bodies of 1 MiB are whole, with a budget of 64 MiB", whole.Load())
		}
		wantNoWaitMemory(t)
	})
	inBubble(t, "discarded", func(t *testing.T) {
		_, client := waitingClient(t, func(*http.Request) (*http.Response, error) { return unavailable(), nil })
		statusWithin(t, client, http.MethodGet, "/")
		wantNoWaitMemory(t)
	})
}
