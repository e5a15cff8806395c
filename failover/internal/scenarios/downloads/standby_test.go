package downloads

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry"
)

// servers returns a handler for the hosts a.test, b.test and so on, and their URLs.
func servers(handlers ...http.HandlerFunc) (mux *http.ServeMux, urls []string) {
	mux = http.NewServeMux()
	for i, h := range handlers {
		host := string(rune('a'+i)) + ".test"
		mux.Handle(host+"/", h)
		urls = append(urls, "http://"+host)
	}
	return mux, urls
}

// keepCalling makes 50 small requests a second until the test ends. None may fail.
func keepCalling(t testing.TB, via http.RoundTripper) {
	var callers sync.WaitGroup
	stop := make(chan struct{})
	t.Cleanup(func() { close(stop); callers.Wait() })
	callers.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
			resp, err := (&http.Client{Transport: via, Timeout: time.Second}).Head("http://a.test/")
			if err != nil || resp.StatusCode != http.StatusOK {
				t.Errorf("another call got %v and %v", resp, err)
				return
			}
			resp.Body.Close()
		}
	})
}

func TestADownloadWaitsForTheEndpointThatHasItsFile(t *testing.T) {
	good := file(1, `"1"`)
	for name, standby := range map[string]http.HandlerFunc{
		"another ETag": file(1, `"2"`),
		"only cuts":    byRange(good, cut(good, 10, 0)),
		"no such file": byRange(good, status(404)),
		"an error":     byRange(good, status(500)),
	} {
		for _, down := range []http.HandlerFunc{status(503), hangUp} {
			t.Run(name, func(t *testing.T) {
				overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
					mux, urls := servers(inTurn(cut(good, cutAt, 0), during(9*time.Second, down, good)), standby)
					via, g := resuming(t, serve(mux), urls...)
					body, began := open(t, via), time.Now()
					keepCalling(t, via)
					wantFile(t, body)
					if took := time.Since(began); took > 12*time.Second {
						t.Errorf("the download took %v, although the outage ended after 9 s", took)
					}
					if n := g.Status().RecentFailures; n != 0 {
						t.Errorf("the status has %d failed calls", n)
					}
				})
			})
		}
	}
}

func TestADownloadFindsTheStandbyThatHasItsFile(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		good := file(1, `"1"`)
		mux, urls := servers(inTurn(cut(good, cutAt, 0), hangUp), file(1, `"2"`), status(404), good)
		via, _ := resuming(t, serve(mux), urls...)
		wantFile(t, open(t, via))
	})
}

func TestADownloadGivesUpOnALongOutage(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		mux, urls := servers(inTurn(cut(file(1, `"1"`), cutAt, 0), status(503)), file(1, `"2"`))
		via, g := resuming(t, serve(mux), urls...)
		began := time.Now()
		_, err := io.ReadAll(open(t, via))
		if took := time.Since(began); !strings.Contains(fmt.Sprint(err), "503") || took > 16*time.Second {
			t.Errorf("got %v after %v", err, took)
		}
		if n := g.Status().RecentFailures; n != 1 {
			t.Errorf("the status has %d failed calls, want 1", n)
		}
	})
}

func TestWhichCutsCountAgainstAnEndpoint(t *testing.T) {
	good := file(1, `"1"`)
	for name, c := range map[string]struct {
		standby http.HandlerFunc
		leaves  bool
	}{
		"the standby completes the downloads": {good, true},
		"the primary does":                    {file(1, `"2"`), false},
	} {
		t.Run(name, func(t *testing.T) {
			overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
				mux, urls := servers(cut(good, cutAt, 0), c.standby)
				via, g := resuming(t, serve(mux), urls...)
				for range 30 {
					wantFile(t, open(t, via))
				}
				if cause := g.Status().Endpoints[0].Cause; (cause != "") != c.leaves {
					t.Errorf("the primary has the cause %q", cause)
				}
			})
		})
	}
}

func TestAClusterWaitsForTheEndpointThatHasTheFile(t *testing.T) {
	live.InFleet(t, 3, gossip.Config{Cluster: "files"}, func(t testing.TB, members []*gossip.Cluster) {
		good, cutAfter := file(1, `"1"`), 5*time.Second
		began := time.Now()
		primary := func(w http.ResponseWriter, r *http.Request) {
			switch age := time.Since(began); {
			case age < cutAfter:
				cut(good, cutAt, cutAfter)(w, r)
			case age < cutAfter+6*time.Second:
				w.WriteHeader(http.StatusServiceUnavailable)
			default:
				cut(good, cutAt, 0)(w, r)
			}
		}
		mux, _ := servers(primary, file(1, `"2"`))
		base := listen(t, mux, false)
		var downloads sync.WaitGroup
		for _, member := range members {
			g, err := failover.New("files", failover.Config{Cluster: member, Endpoints: []failover.Endpoint{{URL: "http://a.test"}, {URL: "http://b.test", Priority: 1}}})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { g.Close() })
			via := failoverhttp.NewTransport(g, base)
			via.Resume = true
			keepCalling(t, via)
			for range 6 {
				body := open(t, via)
				downloads.Go(func() { wantFile(t, body) })
			}
		}
		downloads.Wait()
	})
}

func TestAContinuationIsHedgedAtItsOwnRoute(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		good := file(1, `"1"`)
		mux, _ := servers(inTurn(redirect("/files/1"), cut(good, 200_000, 0), good), hang)
		g, err := failover.New("files", failover.Config{
			Endpoints: []failover.Endpoint{{URL: "http://a.test"}, {URL: "http://b.test", Priority: 1}},
			Retry:     retry.Policy{Hedge: &retry.Hedge{Delay: 200 * time.Millisecond}},
			Routes:    map[string]failover.Route{"files": {}},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		via := failoverhttp.NewTransport(g, serve(mux))
		via.Resume = true
		via.Route = func(r *http.Request) string { return map[string]string{"/files/1": "files"}[r.URL.Path] }
		began := time.Now()
		wantFile(t, open(t, via))
		if took := time.Since(began); took < 200*time.Millisecond || took > time.Second {
			t.Errorf("the download took %v; want a hedge after 200 ms at the standby", took)
		}
	})
}
