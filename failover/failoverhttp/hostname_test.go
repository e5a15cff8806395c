package failoverhttp_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// hostEcho is a base that returns the host to which it was asked to connect.
var hostEcho = stub(func(r *http.Request) (*http.Response, error) { return respond(200, "Reached", r.URL.Host), nil })

const hostRejected = "rejected"

// hostReached returns the host that a request for a URL reaches, or hostRejected.
func hostReached(t *testing.T, rt http.RoundTripper, url string) string {
	t.Helper()
	resp, err := rt.RoundTrip(request(t, http.MethodGet, url, ""))
	if err == nil {
		defer resp.Body.Close()
		return resp.Header.Get("Reached")
	}
	if !strings.Contains(err.Error(), "Transport.Only") || !retry.NotSent(err) {
		t.Errorf("%s: got %v, want an unsent request's error that names Only", url, err)
	}
	return hostRejected
}

func TestHostsThatATransportServes(t *testing.T) {
	const primary = "eu.example:8443"
	endpoints := []failover.Endpoint{{URL: "https://" + primary}, {URL: "192.0.2.1:8080", Host: "us.example", Priority: 1}}
	for name, c := range map[string]failover.Config{
		"failover":       {Endpoints: endpoints},
		"active/passive": {Endpoints: endpoints, ActivePassive: &failover.ActivePassive{TwoWay: true}},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			g := closedAtEnd(t, c)
			rt := failoverhttp.NewTransport(g, hostEcho)
			stacked, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: rt})
			if err != nil {
				t.Fatal(err)
			}
			for url, want := range map[string]string{
				"/balance":                     primary,
				"http://svc/":                  primary,
				"http://SVC.:8080/":            primary,
				"https://eu.example:8443/":     primary,
				"https://EU.example./":         primary,
				"http://us.example:8080/":      primary,
				"http://192.0.2.1:8080/":       primary,
				"https://mail.example/":        hostRejected,
				"https://eu.example:9090/":     hostRejected,
				"https://eu.example:443/":      hostRejected,
				"http://192.0.2.1:8081/":       hostRejected,
				"https://svc.mail.example/":    hostRejected,
				"https://svc:pw@mail.example/": hostRejected,
			} {
				for _, rt := range []http.RoundTripper{rt, stacked} {
					if got := hostReached(t, rt, url); got != want {
						t.Errorf("%s, %T, %s: got %s, want %s", name, rt, url, got, want)
					}
				}
				if got := hostReached(t, failoverhttp.NewTransport(g, hostEcho).AllHosts(), url); got != primary {
					t.Errorf("%s with AllHosts, %s: got %s, want %s", name, url, got, primary)
				}
			}
		})
	}
}

func TestFormerEndpointStillNamesTheGroup(t *testing.T) {
	g := closedAtEnd(t, failover.Config{Endpoints: []failover.Endpoint{providerOne}})
	rt := failoverhttp.NewTransport(g, hostEcho)
	if err := g.Update([]failover.Endpoint{providerOther}); err != nil {
		t.Fatal(err)
	}
	if got := hostReached(t, rt, providerOne.URL); got != "other.example" {
		t.Errorf("got %s, want other.example", got)
	}
}

func TestAddressOfAPodNamesTheGroupOnlyWhileItIsInUse(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		pods := make(chan string, 1)
		pods <- "http://192.0.2.1"
		latest := ""
		discover := failover.ResolverFunc(func(context.Context) ([]failover.Endpoint, error) {
			select {
			case latest = <-pods:
			default:
			}
			return []failover.Endpoint{{URL: latest, Host: "orders.example"}}, nil
		})
		rt := failoverhttp.NewTransport(closedAtEnd(t, failover.Config{Discover: discover, Endpoints: []failover.Endpoint{{URL: "http://orders.example"}}}), hostEcho)
		synctest.Sleep(time.Second)
		if got := hostReached(t, rt, "http://192.0.2.1/"); got != "192.0.2.1" {
			t.Errorf("got %s, want the pod", got)
		}
		pods <- "http://192.0.2.2"
		synctest.Sleep(5 * time.Minute)
		if got := hostReached(t, rt, "http://192.0.2.1/"); got != hostRejected {
			t.Errorf("after the pod has gone, a request for its address has reached %s", got)
		}
		if got := hostReached(t, rt, "http://orders.example/"); got != "192.0.2.2" {
			t.Errorf("got %s, want the new pod", got)
		}
	})
}

func TestGroupWithoutURLsServesEveryHost(t *testing.T) {
	rt := transportTo(t, hostEcho, failover.Config{}, failover.Endpoint{Name: "any"})
	if got := hostReached(t, rt, "https://mail.example/"); got != "mail.example" {
		t.Errorf("got %s, want mail.example", got)
	}
}
