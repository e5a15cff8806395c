package failoverhttp_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// crashingAt is a base whose server at a host loses its first response after a time, and then stays down.
func crashingAt(host string, after time.Duration) *chargeLog {
	return &chargeLog{respond: func(n int, r *http.Request) (*http.Response, error) {
		switch {
		case r.Host != host:
			return respond(200), nil
		case n > 1:
			return nil, grouptest.ErrClosedPort
		}
		time.Sleep(after)
		return nil, io.ErrUnexpectedEOF
	}}
}

func TestKeyRecoversAfterItsServerHasLeft(t *testing.T) {
	for _, discovered := range []bool{false, true} {
		for _, interval := range []time.Duration{100 * ms, 5 * time.Second, 25 * time.Second} {
			t.Run(fmt.Sprint(discovered, "/", interval), func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					leaves := time.Now().Add(2 * time.Minute)
					c := failover.Config{Endpoints: []failover.Endpoint{providerOne, providerOther}}
					if discovered {
						c = discovering(func() []failover.Endpoint {
							if time.Now().Before(leaves) {
								return []failover.Endpoint{providerOne, providerOther}
							}
							return []failover.Endpoint{providerOther}
						})
					}
					g := closedAtEnd(t, c)
					synctest.Wait() // The first lookup ends.
					if !discovered {
						time.AfterFunc(time.Until(leaves), func() { _ = g.Update([]failover.Endpoint{providerOther}) })
					}
					log := crashingAt("one.example", 0)
					rt := failoverhttp.NewTransport(g, log)
					charge(t, rt, time.Second, "order-1")
					log.wantOnlyAt(t, "one.example")
					for charge(t, rt, time.Second, "order-1") != 200 {
						if time.Since(leaves) > time.Minute {
							t.Fatal("the key still fails a minute after its server has left")
						}
						time.Sleep(interval)
					}
					if time.Now().Before(leaves) {
						t.Error("the key has reached a second server while its own was in the group")
					}
				})
			})
		}
	}
}

func TestKeyRecoversAfterItsPodHasLeftTheSubset(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		scaledUp := time.Now().Add(time.Second)
		c := discovering(func() (pods []failover.Endpoint) {
			if time.Now().After(scaledUp) {
				for i := range 200 {
					pods = append(pods, failover.Endpoint{URL: fmt.Sprintf("http://pod%d.example", i)})
				}
			}
			return append(pods, providerOne)
		})
		c.Subset = 2
		g := closedAtEnd(t, c)
		synctest.Wait() // The first lookup ends.
		rt := failoverhttp.NewTransport(g, crashingAt("one.example", 0))
		charge(t, rt, time.Second/2, "order-1")
		time.Sleep(time.Minute)
		inSubset := slices.ContainsFunc(g.Status().Endpoints, func(e inspect.Endpoint) bool { return strings.Contains(e.Name, "one.example") })
		if served := charge(t, rt, time.Second, "order-1") == 200; served == inSubset {
			t.Errorf("the pod is in the subset: %v; another pod has served its key: %v", inSubset, served)
		}
	})
}

func TestPromptRetryOfALongRequestDoesNotFollowAnUpdate(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := closedAtEnd(t, failover.Config{Endpoints: []failover.Endpoint{providerOne}})
		time.AfterFunc(time.Second, func() { _ = g.Update([]failover.Endpoint{providerOther}) })
		log := crashingAt("one.example", 2*time.Minute)
		rt := failoverhttp.NewTransport(g, log)
		for range 4 {
			charge(t, rt, time.Hour, "order-1")
			time.Sleep(10 * time.Second)
		}
		log.wantOnlyAt(t, "one.example")
	})
}

func TestKeyStaysAtAServerThatIsOutOfUse(t *testing.T) {
	both := []failover.Endpoint{{Name: "one", URL: providerOne.URL}, providerOther}
	for name, c := range map[string]failover.Config{
		"drained":    {Endpoints: both},
		"discovered": discovering(func() []failover.Endpoint { return both }),
		"passive":    {Endpoints: both, ActivePassive: &failover.ActivePassive{TwoWay: true}},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				g := closedAtEnd(t, c)
				synctest.Wait() // The first lookup ends.
				log := crashingAt("one.example", 0)
				rt := failoverhttp.NewTransport(g, log)
				charge(t, rt, time.Second, "order-1")
				if got := charge(t, rt, time.Minute, "order-2"); got != 200 { // An active/passive group switches.
					t.Fatalf("another key has got status %d", got)
				}
				delete(log.arrived, "other.example")
				if c.ActivePassive == nil {
					if err := g.Drain("one"); err != nil {
						t.Fatal(err)
					}
				}
				for range 5 {
					time.Sleep(time.Minute)
					charge(t, rt, time.Second, "order-1")
				}
				log.wantOnlyAt(t, "one.example")
			})
		})
	}
}

func TestDeniedKeyReturnsToThePrimary(t *testing.T) {
	standbys := maps.Clone(denials)
	standbys["405"] = responding(405)
	for name, standby := range standbys {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				primary := restarting(3 * time.Second)
				log := &chargeLog{respond: func(_ int, r *http.Request) (*http.Response, error) {
					if r.Host == "one.example" {
						return primary(r)
					}
					return standby(r)
				}}
				rt := transportTo(t, log, failover.Config{}, providerOne, providerOther)
				charge(t, rt, time.Second, "order-1")
				log.wantOnlyAt(t, "other.example")
				for range 12 {
					time.Sleep(5 * time.Second)
					log.arrived = nil
					charge(t, rt, time.Second, "order-1")
				}
				log.wantOnlyAt(t, "one.example")
			})
		})
	}
}

func TestDenialDoesNotFreeAKeyThatMayHaveRun(t *testing.T) {
	for _, first := range []int{200, 500, 503} {
		for _, failStatus := range []func(int) bool{nil, func(code int) bool { return code == 401 }} {
			virtualtime.Test(t, func(t *testing.T) {
				log := &chargeLog{respond: func(n int, _ *http.Request) (*http.Response, error) {
					if n == 1 {
						return respond(first), nil
					}
					return respond(401), nil
				}}
				rt := transportTo(t, log, failover.Config{}, providerOne, failover.Endpoint{URL: providerOther.URL})
				rt.FailStatus = failStatus
				for range 20 {
					charge(t, rt, time.Second, "order-1")
					time.Sleep(10 * time.Second)
				}
				if len(log.arrived) != 1 {
					t.Errorf("after status %d the charge has arrived at %v, want one server", first, slices.Sorted(maps.Keys(log.arrived)))
				}
			})
		}
	}
}

// net/http resends a keyed request by itself if a reused connection breaks.
func TestDenialAfterAResendByNetHTTPLeavesTheResultUnknown(t *testing.T) {
	var requests atomic.Int64
	primary := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch requests.Add(1) {
		case 1: // It leaves a connection to reuse.
		case 2:
			panic(http.ErrAbortHandler)
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer primary.Close()
	standby := server(t, statuses(200))
	g := closedAtEnd(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "one", URL: primary.URL}, {URL: standby.URL, Priority: 1}}})
	rt := failoverhttp.NewTransport(g, &http.Transport{})
	defer rt.CloseIdleConnections()
	charge(t, rt, time.Minute, "order-1")
	if got := charge(t, rt, time.Minute, "order-2"); got != 0 {
		t.Errorf("got status %d, want an error", got)
	}
	if err := g.Drain("one"); err != nil {
		t.Fatal(err)
	}
	if charge(t, rt, time.Minute, "order-2") == 200 {
		t.Error("the key has reached the standby")
	}
}
