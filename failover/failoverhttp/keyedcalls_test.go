package failoverhttp_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// The primary gets the charge, and is then down for a minute. An SDK repeats the call with the same key.
func TestKeyStaysAtItsServerInLaterCalls(t *testing.T) {
	for name, first := range map[string]func(*http.Request) (*http.Response, error){
		"broken":  func(*http.Request) (*http.Response, error) { return nil, io.ErrUnexpectedEOF },
		"500":     func(*http.Request) (*http.Response, error) { return respond(500), nil },
		"504":     func(*http.Request) (*http.Response, error) { return respond(504), nil },
		"success": func(*http.Request) (*http.Response, error) { return respond(200), nil },
		"hang": func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				back := time.Now().Add(time.Minute)
				log := &chargeLog{respond: func(n int, r *http.Request) (*http.Response, error) {
					switch {
					case n == 1:
						return first(r)
					case r.Host == "one.example" && time.Now().Before(back):
						return nil, grouptest.ErrClosedPort
					}
					return respond(200), nil
				}}
				rt := transportTo(t, log, failover.Config{}, providerOne, providerOther)
				for range 3 {
					charge(t, rt, 5*time.Second, "order-1")
				}
				log.wantOnlyAt(t, "one.example")

				log.arrived = nil
				if got := charge(t, rt, 5*time.Second, "order-2"); got != 200 {
					t.Errorf("another key got status %d, want 200", got)
				}
				log.wantOnlyAt(t, "other.example")

				log.arrived = nil
				time.Sleep(2 * time.Minute)
				if got := charge(t, rt, 5*time.Second, "order-1"); got != 200 {
					t.Errorf("after the outage the key got status %d, want 200", got)
				}
				log.wantOnlyAt(t, "one.example")
			})
		})
	}
}

func TestConcurrentCallsTakeAKeyToOneServer(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log := &chargeLog{respond: func(int, *http.Request) (*http.Response, error) {
			time.Sleep(time.Second)
			return respond(200), nil
		}}
		rt := transportTo(t, log, failover.Config{}, providerOne, failover.Endpoint{URL: providerOther.URL})
		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() { charge(t, rt, 5*time.Second, "order-1") })
		}
		callers.Wait()
		if len(log.arrived) != 1 || log.sent != 20 {
			t.Errorf("the charge has arrived at %v, want 20 times at one server", log.arrived)
		}
	})
}

func TestKeyDoesNotFollowAnUpdate(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := closedAtEnd(t, failover.Config{Endpoints: []failover.Endpoint{providerOne}})
		log := &chargeLog{respond: func(int, *http.Request) (*http.Response, error) { return respond(500), nil }}
		charge(t, failoverhttp.NewTransport(g, log), time.Second, "order-1")
		if err := g.Update([]failover.Endpoint{providerOther}); err != nil {
			t.Fatal(err)
		}
		charge(t, failoverhttp.NewTransport(g, log), time.Second, "order-1")
		log.wantOnlyAt(t, "one.example")
	})
}

func TestKeyThatHasNotRunMayGoToAnotherServer(t *testing.T) {
	t.Run("refused", func(t *testing.T) {
		virtualtime.Test(t, func(t *testing.T) {
			standbyUp := time.Now().Add(time.Minute)
			log := &chargeLog{respond: func(_ int, r *http.Request) (*http.Response, error) {
				if r.Host == "one.example" || time.Now().Before(standbyUp) {
					return nil, grouptest.ErrClosedPort
				}
				return respond(200), nil
			}}
			rt := transportTo(t, log, failover.Config{}, providerOne, providerOther)
			charge(t, rt, time.Second, "order-1")
			time.Sleep(2 * time.Minute)
			if got := charge(t, rt, 5*time.Second, "order-1"); got != 200 {
				t.Errorf("got status %d, want 200 from the standby", got)
			}
		})
	})
	t.Run("redirected", func(t *testing.T) {
		virtualtime.Test(t, func(t *testing.T) {
			log := &chargeLog{respond: func(_ int, r *http.Request) (*http.Response, error) {
				if r.Host == "one.example" {
					return respond(307, "Location", "http://other.example/"), nil
				}
				return respond(200), nil
			}}
			client := &http.Client{Transport: transportTo(t, log, failover.Config{}, providerOne, providerOther)}
			req := request(t, http.MethodPost, "http://other.example/", "amount=5")
			req.Header.Set("Idempotency-Key", "order-1")
			if status, _ := read2(client.Do(req))(t); status != 200 || log.sent != 2 {
				t.Errorf("got status %d after %d requests, want 200 after 2", status, log.sent)
			}
		})
	})
}

func TestLostResponseOfAKeyedWriteIsNoRejection(t *testing.T) {
	const refused = 0
	for _, c := range []struct {
		later   int // the result of all attempts after the first
		change  func(*failoverhttp.Transport)
		unknown bool
	}{
		{later: 401, unknown: true},
		{later: 403, unknown: true},
		{later: 409, unknown: true},
		{later: 429, unknown: true},
		{later: 408, unknown: true},
		{later: refused, unknown: true},
		{later: 423, unknown: true, change: func(rt *failoverhttp.Transport) { rt.RetryStatus = func(code int) bool { return code == 423 } }},
		{later: 503, unknown: true, change: func(rt *failoverhttp.Transport) { rt.ResendStatus = unprocessed }},
		{later: 409, unknown: true, change: func(rt *failoverhttp.Transport) { rt.Resend = func(*http.Request) bool { return true } }},
		{later: 503},
		{later: 402},
		{later: 404},
	} {
		for _, failFast := range []bool{false, true} {
			t.Run(fmt.Sprint(c.later, "/", failFast), func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					log := &chargeLog{respond: func(n int, _ *http.Request) (*http.Response, error) {
						switch {
						case n == 1:
							return nil, io.ErrUnexpectedEOF
						case c.later == refused:
							return nil, grouptest.ErrClosedPort
						}
						return respond(c.later), nil
					}}
					rt := transportTo(t, log, failover.Config{}, providerOne)
					if c.change != nil {
						c.change(rt)
					}
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					defer cancel()
					if failFast {
						ctx = retry.WithFailFast(ctx)
					}
					req := request(t, http.MethodPost, "http://svc/", "amount=5").WithContext(ctx)
					req.Header.Set("Idempotency-Key", "order-1")
					resp, err := rt.RoundTrip(req)
					if err == nil {
						defer resp.Body.Close()
					}
					if c.unknown && (!errors.Is(err, failoverhttp.ErrResultUnknown) || retry.NotSent(err)) {
						t.Errorf("got %v and %v, want ErrResultUnknown", resp, err)
					}
					if !c.unknown && (err != nil || resp.StatusCode != c.later) {
						t.Errorf("got %v and %v, want the server's own status", resp, err)
					}
				})
			})
		}
	}
}
