package lostresponse

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const body = "amount=5"

// losses are the ways in which a response gets lost after the work is done.
var losses = map[string]func(http.ResponseWriter){
	"broken connection": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
	"502 from a proxy":  func(w http.ResponseWriter) { w.WriteHeader(http.StatusBadGateway) },
}

// A server records the bodies of its requests, and loses its first response.
type server struct {
	lose func(http.ResponseWriter)

	mu     sync.Mutex
	bodies []string
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	got, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bodies = append(s.bodies, string(got))
	if len(s.bodies) == 1 {
		s.lose(w)
	}
}

// throughLosses calls send for each kind of loss. The server must get the whole body in each of the
// given number of runs, and send must succeed only if there is a second one.
func throughLosses(t *testing.T, runs int, send func(*testing.T, *failover.Group) (succeeded bool)) {
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				s := &server{lose: lose}
				serveAllHosts(t, s)
				group, err := failover.New("payments", failover.Config{
					Endpoints: []failover.Endpoint{{URL: "http://payments.example"}, {URL: "http://standby.payments.example", Priority: 1}},
				})
				if err != nil {
					t.Fatal(err)
				}
				defer group.Close()

				if got, want := send(t, group), runs > 1; got != want {
					t.Errorf("the call has succeeded: %t; want %t", got, want)
				}
				s.mu.Lock()
				defer s.mu.Unlock()
				if want := slices.Repeat([]string{body}, runs); !slices.Equal(s.bodies, want) {
					t.Errorf("the server has run %q; want %q", s.bodies, want)
				}
			})
		})
	}
}

// serveAllHosts replaces http.DefaultTransport, which the blocks use, by one that stays in memory.
func serveAllHosts(t *testing.T, h http.Handler) {
	original := http.DefaultTransport
	t.Cleanup(func() { http.DefaultTransport = original })
	dial := httptest.NewTestServer(t, h).Client().Transport.(*http.Transport).DialContext
	http.DefaultTransport = &http.Transport{DialContext: dial, DisableKeepAlives: true}
}

func newWrite(t *testing.T, method, host string) *http.Request {
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+host+"/charges", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	return req
}

func succeeded(resp *http.Response, err error) bool {
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func TestOwnFunctionResendsTheWholeBody(t *testing.T) {
	throughLosses(t, 2, func(t *testing.T, g *failover.Group) bool {
		return ask(t.Context(), g, body, io.Discard) == nil
	})
}

func TestOwnFunctionWithOneAttempt(t *testing.T) {
	throughLosses(t, 1, func(t *testing.T, g *failover.Group) bool {
		return ask(retry.WithMaxAttempts(t.Context(), 1), g, body, io.Discard) == nil
	})
}

func TestMigratedFromRetryableHTTP(t *testing.T) {
	runs := map[string]int{http.MethodPost: 1, http.MethodPatch: 1, http.MethodPut: 2, http.MethodDelete: 2}
	writeThroughLosses(t, runs, func() (*failoverhttp.PerHost, error) { return newTransport(nil, 4, time.Second, 30*time.Second) })
}

func TestMigratedFromFailsafe(t *testing.T) {
	runs := map[string]int{http.MethodPost: 1, http.MethodPatch: 1, http.MethodPut: 1, http.MethodDelete: 1}
	writeThroughLosses(t, runs, func() (*failoverhttp.PerHost, error) { return newFailsafeTransport(nil) })
}

// writeThroughLosses checks how often a request of each method runs.
func writeThroughLosses(t *testing.T, runs map[string]int, create func() (*failoverhttp.PerHost, error)) {
	for method, want := range runs {
		t.Run(method, func(t *testing.T) {
			throughLosses(t, want, func(t *testing.T, _ *failover.Group) bool {
				transport, err := create()
				if err != nil {
					t.Fatal(err)
				}
				defer transport.Close()
				return succeeded(transport.RoundTrip(newWrite(t, method, "payments.example")))
			})
		})
	}
}

// Like the library that it replaces, this block repeats whatever its operation does.
func TestMigratedFromBackoff(t *testing.T) {
	throughLosses(t, 2, func(t *testing.T, _ *failover.Group) bool {
		_, err := withBackoff(t.Context(), func(ctx context.Context) (struct{}, error) {
			if !succeeded(http.DefaultClient.Do(newWrite(t, http.MethodPut, "payments.example").WithContext(ctx))) {
				return struct{}{}, errors.New("the write has failed")
			}
			return struct{}{}, nil
		})
		return err == nil
	})
}

func TestResendStatus(t *testing.T) {
	throughLosses(t, 1, func(t *testing.T, g *failover.Group) bool {
		return succeeded(clientThatResends429(g).Do(newWrite(t, http.MethodPost, "payments.example")))
	})
}

func TestPriority(t *testing.T) {
	throughLosses(t, 1, func(t *testing.T, g *failover.Group) bool {
		client := &http.Client{Transport: failoverhttp.NewTransport(g, nil).Only("payments")}
		return succeeded(sendSheddable(t.Context(), client, newWrite(t, http.MethodPost, "payments")))
	})
}

func TestQuota(t *testing.T) {
	throughLosses(t, 1, func(t *testing.T, _ *failover.Group) bool {
		return succeeded(sendWithQuota(t.Context(), nil, newWrite(t, http.MethodPost, "llm.example")))
	})
}
