package wrappers

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func setDefaultTransport(t *testing.T, to http.RoundTripper) {
	was := http.DefaultTransport
	t.Cleanup(func() { http.DefaultTransport = was })
	http.DefaultTransport = to
}

// counting is a wrapper that counts the responses that pass it.
type counting struct {
	next      http.RoundTripper
	responses int
}

func (c *counting) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := c.next.RoundTrip(r)
	if err == nil {
		c.responses++
	}
	return resp, err
}

func TestWrapperOfTheSameTypeIsNoLoop(t *testing.T) {
	setDefaultTransport(t, calltest.Respond(func(*http.Request) int { return 200 }))
	outer := &counting{next: failoverhttp.NewTransport(calltest.NewGroup(t, failover.Config{}), nil)}
	global := &counting{next: http.DefaultTransport}
	setDefaultTransport(t, global)
	if err := calltest.Request(outer, "GET")(t.Context()); err != nil || global.responses != 1 {
		t.Errorf("%d responses pass the global wrapper; error %v", global.responses, err)
	}
}

// router chooses a transport by the host.
type router struct {
	hosts    map[string]http.RoundTripper
	other    http.RoundTripper
	requests int
}

func (x *router) RoundTrip(r *http.Request) (*http.Response, error) {
	x.requests++
	if next, ok := x.hosts[r.URL.Host]; ok {
		return next.RoundTrip(r)
	}
	return x.other.RoundTrip(r)
}

func TestLoopThroughAMapIsDetected(t *testing.T) {
	setDefaultTransport(t, calltest.Respond(func(*http.Request) int { return 200 }))
	ours := failoverhttp.NewTransport(calltest.NewGroup(t, failover.Config{}), nil)
	global := &router{hosts: map[string]http.RoundTripper{"api": ours}, other: http.DefaultTransport}
	setDefaultTransport(t, global)
	if err := calltest.Request(global, "GET")(t.Context()); err != nil || global.requests != 1 {
		t.Errorf("the router sees %d requests; error %v", global.requests, err)
	}
}

func TestWhichTLSAlertsBypassAWrapper(t *testing.T) {
	for name, c := range map[string]struct {
		alerts    int64
		needsName bool
		want      int
	}{"one alert": {1, false, 5}, "three alerts": {3, false, 5}, "a missing name": {0, true, 0}} {
		t.Run(name, func(t *testing.T) {
			var handshakes atomic.Int64
			s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			s.Config.ErrorLog = log.New(io.Discard, "", 0)
			s.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
				if handshakes.Add(1) <= c.alerts || c.needsName && hello.ServerName == "" {
					return nil, errors.New("no certificate")
				}
				return nil, nil
			}}
			s.StartTLS()
			defer s.Close()
			setDefaultTransport(t, s.Client().Transport)
			via := failoverhttp.NewTransport(calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: s.URL, Host: "example.com"}}}), nil)
			global := &counting{next: http.DefaultTransport}
			setDefaultTransport(t, global)
			for range 5 {
				if err := calltest.Request(via, "GET")(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if global.responses != c.want {
				t.Errorf("%d responses pass the wrapper, want %d", global.responses, c.want)
			}
		})
	}
}

func TestQuotaOfAnInnerEndpointIsNotChargedAbove(t *testing.T) {
	calltest.InVirtualTime(t, "one slot", func(t *testing.T) {
		slot := []*quota.Limiter{must(quota.New("egress", quota.Config{Limit: quota.Limit{Count: 1}}))}
		c := failover.Config{QuotasOf: func(failover.Endpoint) []*quota.Limiter { return slot }}
		inner := failoverhttp.NewTransport(calltest.NewGroup(t, c), calltest.Respond(func(*http.Request) int { return 200 }))
		outer := must(failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: inner.Only("api"), Default: c}))
		defer outer.Close()
		if n := calltest.Failures(5, 0, time.Second, calltest.Request(outer, "GET")); n > 0 {
			t.Errorf("%d calls fail", n)
		}
	})
}

func TestIntermittentTokenServiceCausesNoSwitch(t *testing.T) {
	for _, period := range []int64{7, 8, 9} {
		calltest.InVirtualTime(t, fmt.Sprint("one success in ", period), func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}})
			server := calltest.Respond(func(*http.Request) int { return http.StatusOK })
			faultBegins := time.Now().Add(20 * time.Second)
			var tokens atomic.Int64
			via := failoverhttp.NewTransport(g, calltest.Transport(func(r *http.Request) (*http.Response, error) {
				time.Sleep(5 * ms)
				if time.Now().After(faultBegins) && tokens.Add(1)%period != 0 {
					return nil, errors.New("no token")
				}
				return server(r)
			}))
			calltest.Failures(140, time.Second, 10*time.Second, calltest.Request(via, http.MethodGet))
			if a, _ := g.Active(); a.Epoch != 0 {
				t.Errorf("the group has switched: %v", a)
			}
		})
	}
}
