package failoverhttp_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

var (
	providerOne   = failover.Endpoint{URL: "http://one.example"}
	providerOther = failover.Endpoint{URL: "http://other.example", Priority: 1}
)

// chargeLog is a base that records where the requests with a body have arrived.
type chargeLog struct {
	// respond gets the number of such requests so far. They have not arrived if it returns grouptest.ErrClosedPort.
	respond func(n int, r *http.Request) (*http.Response, error)

	mu      sync.Mutex
	sent    int
	arrived map[string]int // by Host header, path and query
}

func (l *chargeLog) RoundTrip(r *http.Request) (*http.Response, error) {
	l.mu.Lock()
	if r.Body != nil {
		l.sent++
	}
	n := l.sent
	l.mu.Unlock()
	resp, err := l.respond(n, r)
	if r.Body == nil {
		return resp, err
	}
	_ = r.Body.Close()
	if !errors.Is(err, grouptest.ErrClosedPort) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.arrived == nil {
			l.arrived = map[string]int{}
		}
		l.arrived[r.Host+strings.TrimSuffix(r.URL.RequestURI(), "/")]++
	}
	return resp, err
}

func (l *chargeLog) wantOnlyAt(t *testing.T, server string) {
	t.Helper()
	if got := slices.Sorted(maps.Keys(l.arrived)); !slices.Equal(got, []string{server}) {
		t.Errorf("the charge has arrived at %v, want only %s", l.arrived, server)
	}
}

// charge sends a POST with the given values of Idempotency-Key. The status is 0 after an error.
func charge(t *testing.T, rt http.RoundTripper, deadline time.Duration, key ...string) (status int) {
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	req := request(t, http.MethodPost, "http://svc/", "amount=5").WithContext(ctx)
	req.Header["Idempotency-Key"] = key
	resp, err := rt.RoundTrip(req)
	if err != nil {
		return 0
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

// closedAtEnd returns a group for the service "svc" that is closed when the test ends.
func closedAtEnd(t *testing.T, c failover.Config) *failover.Group {
	g := grouptest.New(t, c)
	t.Cleanup(func() { _ = g.Close() })
	return g
}

func transportTo(t *testing.T, base http.RoundTripper, c failover.Config, endpoints ...failover.Endpoint) *failoverhttp.Transport {
	c.Endpoints = endpoints
	return failoverhttp.NewTransport(closedAtEnd(t, c), base)
}

// readSteadily makes 20 reads a second until the function that it returns is called, which reports the
// longest time that one has taken.
func readSteadily(t *testing.T, rt http.RoundTripper) (stop func() time.Duration) {
	var stopped atomic.Bool
	var longest time.Duration
	var reader sync.WaitGroup
	reader.Go(func() {
		for !stopped.Load() {
			began := time.Now()
			read2(rt.RoundTrip(request(t, http.MethodGet, "http://svc/", "")))(t)
			longest = max(longest, time.Since(began))
			time.Sleep(50 * time.Millisecond)
		}
	})
	return func() time.Duration {
		stopped.Store(true)
		reader.Wait()
		return longest
	}
}

func TestKeyedWriteStaysAtItsServer(t *testing.T) {
	faults := map[string]func(*http.Request) (*http.Response, error){
		"504":    func(*http.Request) (*http.Response, error) { return respond(504), nil },
		"429":    func(*http.Request) (*http.Response, error) { return respond(429, "Retry-After", "1"), nil },
		"broken": func(*http.Request) (*http.Response, error) { return nil, io.ErrUnexpectedEOF },
		"hang": func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
	}
	layouts := []struct {
		name, first string
		endpoints   []failover.Endpoint
	}{
		{"names", "one.example", []failover.Endpoint{providerOne, providerOther}},
		{"ports", "gateway:81", []failover.Endpoint{{URL: "http://gateway:81"}, {URL: "http://gateway:82", Priority: 1}}},
		{"paths", "gateway/one", []failover.Endpoint{{URL: "http://gateway/one"}, {URL: "http://gateway/other", Priority: 1}}},
		{"pods", "one.example", []failover.Endpoint{{URL: "http://192.0.2.1", Host: "one.example"}, {URL: "http://192.0.2.2", Host: "one.example"}, providerOther}},
	}
	for name, fault := range faults {
		for _, layout := range layouts {
			t.Run(name+"/"+layout.name, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					log := &chargeLog{respond: func(n int, r *http.Request) (*http.Response, error) {
						if n <= 2 {
							return fault(r)
						}
						return respond(200), nil
					}}
					c := failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second, Hedge: &retry.Hedge{Delay: 100 * time.Millisecond}}}
					if got := charge(t, transportTo(t, log, c, layout.endpoints...), 20*time.Second, "order-1"); got != 200 {
						t.Errorf("got status %d, want 200", got)
					}
					log.wantOnlyAt(t, layout.first)
				})
			})
		}
	}
}

// The primary crashes during the charge, and other calls succeed at the standby while it restarts.
func TestKeyedWriteWaitsForItsServer(t *testing.T) {
	for name, down := range map[string]func() (*http.Response, error){
		"refused": func() (*http.Response, error) { return nil, grouptest.ErrClosedPort },
		"503":     func() (*http.Response, error) { return respond(503), nil },
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				back := time.Now().Add(4 * time.Second)
				log := &chargeLog{respond: func(n int, r *http.Request) (*http.Response, error) {
					switch {
					case r.Host != "one.example", n == 0, time.Now().After(back):
						return respond(200), nil
					case n == 1 && r.Body != nil:
						return nil, io.ErrUnexpectedEOF
					}
					return down()
				}}
				rt := transportTo(t, log, failover.Config{}, providerOne, providerOther)
				stop := readSteadily(t, rt)
				time.Sleep(time.Second)
				if got := charge(t, rt, 10*time.Second, "order-1"); got != 200 || log.sent > 25 {
					t.Errorf("got status %d after %d attempts, want 200 after at most 25", got, log.sent)
				}
				if longest := stop(); longest > 100*time.Millisecond {
					t.Errorf("a read has taken %v", longest)
				}
				log.wantOnlyAt(t, "one.example")
			})
		})
	}
}

func TestKeyedWriteEndsIfItsServerIsGone(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := closedAtEnd(t, failover.Config{Endpoints: []failover.Endpoint{providerOne}})
		log := &chargeLog{respond: func(int, *http.Request) (*http.Response, error) {
			return respond(504), g.Update([]failover.Endpoint{providerOther})
		}}
		if got := charge(t, failoverhttp.NewTransport(g, log), 10*time.Second, "order-1"); got != 504 {
			t.Errorf("got status %d, want 504", got)
		}
		log.wantOnlyAt(t, "one.example")
	})
}

func TestKeyedWriteDoesNotFollowASwitch(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log := &chargeLog{respond: func(n int, r *http.Request) (*http.Response, error) {
			if r.Host == "one.example" && n > 0 {
				return respond(503), nil
			}
			return respond(200), nil
		}}
		rt := transportTo(t, log, failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}}, providerOne, providerOther)
		stop := readSteadily(t, rt)
		defer stop()
		time.Sleep(time.Second)
		if got := charge(t, rt, 20*time.Second, "order-1"); got != 503 {
			t.Errorf("got status %d, want 503", got)
		}
		log.wantOnlyAt(t, "one.example")
		if got := charge(t, rt, 20*time.Second, "order-2"); got != 200 {
			t.Errorf("a new charge got status %d, want 200 from the standby", got)
		}
	})
}

func TestKeyedWriteStaysAtItsServerBelowAnotherGroup(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log := &chargeLog{respond: func(_ int, r *http.Request) (*http.Response, error) {
			if r.Host == "one.example" {
				time.Sleep(2 * time.Second)
				return respond(504), r.Context().Err()
			}
			return respond(200), nil
		}}
		providers, err := failover.New("providers", failover.Config{Endpoints: []failover.Endpoint{providerOne, providerOther}})
		if err != nil {
			t.Fatal(err)
		}
		defer providers.Close()
		inner := failoverhttp.NewTransport(providers, log)
		for _, timeout := range []time.Duration{time.Second, 0} {
			c := failover.Config{Retry: retry.Policy{AttemptTimeout: timeout}}
			log.arrived = nil
			charge(t, transportTo(t, inner, c, failover.Endpoint{URL: "http://providers"}), time.Minute, "order-1")
			if len(log.arrived) != 1 {
				t.Errorf("with an AttemptTimeout of %v, the charge has arrived at %v", timeout, log.arrived)
			}
		}
	})
}

func discovering(endpoints func() []failover.Endpoint) failover.Config {
	resolve := func(context.Context) ([]failover.Endpoint, error) { return endpoints(), nil }
	return failover.Config{Discover: failover.Authoritative(failover.ResolverFunc(resolve))}
}

// Calls at unreachable pods wait for a lookup, which must not make the call forget where it has failed.
func TestKeyedWriteWaitsForDiscoveredPods(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		back := time.Now().Add(5 * time.Second)
		log := &chargeLog{respond: func(n int, r *http.Request) (*http.Response, error) {
			switch {
			case n == 1:
				return nil, io.ErrUnexpectedEOF
			case n > 1 && r.Host == "one.example" && time.Now().Before(back):
				return nil, grouptest.ErrClosedPort
			}
			return respond(200), nil
		}}
		rt := transportTo(t, log, discovering(func() []failover.Endpoint {
			return []failover.Endpoint{{URL: "http://192.0.2.1", Host: "one.example"}, {URL: "http://192.0.2.2", Host: "one.example"}, providerOther}
		}), providerOther)
		time.Sleep(time.Second)
		read2(rt.RoundTrip(request(t, http.MethodGet, "http://svc/", "")))(t)
		if got := charge(t, rt, 20*time.Second, "order-1"); got != 200 || log.sent > 25 {
			t.Errorf("got status %d after %d attempts, want 200 after at most 25", got, log.sent)
		}
		log.wantOnlyAt(t, "one.example")
	})
}

// The registry gives a pod a new address while the first attempt of a write is trying to connect.
func TestWriteAvoidsAnAddressThatHasGoneDuringItsCall(t *testing.T) {
	for name, pods := range map[string]func(url string) []failover.Endpoint{
		"a standby": func(url string) []failover.Endpoint {
			return []failover.Endpoint{{URL: "http://192.0.2.1"}, {URL: url, Priority: 1}}
		},
		"a pod with a stable name": func(url string) []failover.Endpoint { return []failover.Endpoint{{Name: "pod-0", URL: url}} },
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				moves := time.Now().Add(2 * time.Second)
				log := &chargeLog{respond: func(n int, r *http.Request) (*http.Response, error) {
					if n == 1 {
						time.Sleep(12 * time.Second)
					}
					if n == 1 || r.Host == "192.0.2.1" {
						return nil, grouptest.ErrClosedPort
					}
					return respond(200), nil
				}}
				rt := transportTo(t, log, discovering(func() []failover.Endpoint {
					if time.Now().Before(moves) {
						return pods("http://192.0.2.2")
					}
					return pods("http://192.0.2.3")
				}), providerOne)
				time.Sleep(time.Second)
				charge(t, rt, time.Minute, "order-1")
				log.wantOnlyAt(t, "192.0.2.3")
			})
		})
	}
}

func TestKeyedWriteMovesIfThatIsSafe(t *testing.T) {
	for name, c := range map[string]struct {
		err    error
		change func(*failoverhttp.Transport)
	}{
		"unsent":       {grouptest.ErrClosedPort, func(*failoverhttp.Transport) {}},
		"ResendStatus": {nil, func(rt *failoverhttp.Transport) { rt.ResendStatus = unprocessed }},
		"Resend":       {nil, func(rt *failoverhttp.Transport) { rt.Resend = func(*http.Request) bool { return true } }},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				log := &chargeLog{respond: func(_ int, r *http.Request) (*http.Response, error) {
					switch {
					case r.Host != "one.example":
						return respond(200), nil
					case c.err != nil:
						return nil, c.err
					}
					return respond(503), nil
				}}
				rt := transportTo(t, log, failover.Config{}, providerOne, providerOther)
				c.change(rt)
				if got := charge(t, rt, 10*time.Second, "order-1"); got != 200 {
					t.Errorf("got status %d, want 200 from the standby", got)
				}
			})
		})
	}
}

func TestKeyWithoutAValueAllowsNoRetry(t *testing.T) {
	for _, key := range [][]string{nil, {""}, {" "}, {`""`}} {
		virtualtime.Test(t, func(t *testing.T) {
			log := &chargeLog{respond: func(int, *http.Request) (*http.Response, error) { return respond(502), nil }}
			charge(t, transportTo(t, log, failover.Config{}, providerOne), 10*time.Second, key...)
			if log.sent != 1 {
				t.Errorf("with the key %q the charge was sent %d times, want once", key, log.sent)
			}
		})
	}
}

func TestNetHTTPDoesNotResendForABlankKey(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var charges atomic.Int32
		base := pipeServer(t, func(_ int, _ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if _, sent := r.Header["Idempotency-Key"]; sent {
				charges.Add(1)
				panic(http.ErrAbortHandler)
			}
		})
		rt := transportTo(t, base, failover.Config{}, providerOne)
		read2(rt.RoundTrip(request(t, http.MethodGet, "http://svc/", "")))(t)
		charge(t, rt, 5*time.Second, "")
		if got := charges.Load(); got != 1 {
			t.Errorf("the server got the charge %d times with its header, want once", got)
		}
	})
}

// net/http resends a request with a key by itself if a reused connection breaks. Its error is then
// that of the refused dial, although the request has run.
func TestCrashOnAReusedConnectionIsNoFailureToConnect(t *testing.T) {
	for _, key := range []string{"order-1", ""} {
		virtualtime.Test(t, func(t *testing.T) {
			var charges atomic.Int32
			base := pipeServer(t, func(_ int, _ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				if r.Method == http.MethodPost && charges.Add(1) == 1 {
					panic(http.ErrAbortHandler)
				}
			})
			dial := base.DialContext
			base.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == "one.example:80" && charges.Load() > 0 {
					return nil, grouptest.ErrClosedPort
				}
				return dial(ctx, network, addr)
			}
			rt := transportTo(t, base, failover.Config{}, providerOne, providerOther)
			defer rt.CloseIdleConnections()
			read2(rt.RoundTrip(request(t, http.MethodGet, "http://svc/", "")))(t)
			if got := charge(t, rt, 5*time.Second, key); got != 0 || charges.Load() != 1 {
				t.Errorf("with the key %q, got status %d after %d charges; want an error after one", key, got, charges.Load())
			}
		})
	}
}

// slowCharges returns the function of a chargeLog whose charges take some time. It responds to the first
// request with a key by lose, to further ones with 409 during the charge, and after it with 200.
func slowCharges(work time.Duration, lose func() (*http.Response, error)) func(int, *http.Request) (*http.Response, error) {
	var ends sync.Map
	return func(_ int, r *http.Request) (*http.Response, error) {
		time.Sleep(10 * time.Millisecond)
		if r.Body == nil {
			return respond(200), nil
		}
		end, known := ends.LoadOrStore(r.Header.Get("Idempotency-Key"), time.Now().Add(work))
		switch {
		case !known:
			time.Sleep(300 * time.Millisecond)
			return lose()
		case time.Now().Before(end.(time.Time)):
			return respond(409), nil
		}
		return respond(200), nil
	}
}

func TestKeyedWriteWaitsForItsEarlierAttempt(t *testing.T) {
	losses := map[string]func() (*http.Response, error){
		"broken": func() (*http.Response, error) { return nil, io.ErrUnexpectedEOF },
		"503":    func() (*http.Response, error) { return respond(503), nil },
		"504":    func() (*http.Response, error) { return respond(504), nil },
	}
	for name, lose := range losses {
		for _, c := range []struct {
			work, deadline time.Duration
			charges        int
			reads          bool
		}{
			{5 * time.Second, 10 * time.Second, 1, true}, // The backoff grows to 4 s.
			{20 * time.Second, 30 * time.Second, 1, false},
			{20 * time.Second, 30 * time.Second, 1, true},
			{3 * time.Second, 10 * time.Second, 30, true},
		} {
			t.Run(fmt.Sprint(name, c), func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					log := &chargeLog{respond: slowCharges(c.work, lose)}
					rt := transportTo(t, log, failover.Config{}, providerOne)
					stop := func() time.Duration { return 0 }
					if c.reads {
						stop = readSteadily(t, rt)
					}
					var callers sync.WaitGroup
					for i := range c.charges {
						time.Sleep(100 * time.Millisecond)
						callers.Go(func() {
							if got := charge(t, rt, c.deadline, fmt.Sprint("order-", i)); got != 200 {
								t.Errorf("charge %d got status %d, want 200", i, got)
							}
						})
					}
					callers.Wait()
					if longest := stop(); longest > 50*time.Millisecond {
						t.Errorf("a read has taken %v", longest)
					}
					if log.sent > 25*c.charges {
						t.Errorf("%d charges were sent %d times", c.charges, log.sent)
					}
				})
			})
		}
	}
}

func TestHedgeDoesNotEndTheCallWithItsConflict(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log := &chargeLog{respond: slowCharges(300*time.Millisecond, func() (*http.Response, error) { return respond(200), nil })}
		rt := transportTo(t, log, failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: 50 * time.Millisecond}}}, providerOne)
		rt.Resend = func(*http.Request) bool { return true }
		if got := charge(t, rt, 10*time.Second, "order-1"); got != 200 || log.sent != 2 {
			t.Errorf("got status %d after %d requests, want 200 after 2", got, log.sent)
		}
	})
}

func TestConflictIsFinalIfNoEarlierAttemptHasArrived(t *testing.T) {
	for _, refusals := range []int{0, 1} {
		virtualtime.Test(t, func(t *testing.T) {
			log := &chargeLog{respond: func(n int, _ *http.Request) (*http.Response, error) {
				if n <= refusals {
					return nil, grouptest.ErrClosedPort
				}
				return respond(409), nil
			}}
			got := charge(t, transportTo(t, log, failover.Config{}, providerOne), 10*time.Second, "order-1")
			if got != 409 || log.sent != refusals+1 {
				t.Errorf("after %d refusals, got status %d in %d attempts; want the first 409", refusals, got, log.sent)
			}
		})
	}
}
