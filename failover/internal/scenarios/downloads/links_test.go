package downloads

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// keyAdder adds a credential to the requests for a.test, as a wrapper around the transport may.
type keyAdder struct{ http.RoundTripper }

func (k keyAdder) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == "a.test" {
		r = r.Clone(r.Context())
		r.Header.Set("X-Api-Key", "for-a.test")
	}
	return k.RoundTripper.RoundTrip(r)
}

func TestAnExpiredLinkIsRenewed(t *testing.T) {
	toMirror := func(to *url.URL) bool { return to.Host == "mirror.test" }
	clients := map[string]func(*testing.T, http.RoundTripper) http.RoundTripper{
		"a group": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			via, _ := resuming(t, base, "http://a.test")
			via.ResumeRedirect = toMirror
			return via
		},
		"Only": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			via, _ := resuming(t, base, "http://a.test")
			via.ResumeRedirect = toMirror
			return via.Only("a.test")
		},
		"any host": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			p, _ := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{
				Base: base, Hosts: map[string]failover.Config{"store.test": {}},
				Configure: func(_ string, t *failoverhttp.Transport) { t.Resume, t.ResumeRedirect = true, toMirror },
			})
			t.Cleanup(func() { p.Close() })
			return p
		},
	}
	for name, client := range clients {
		for _, store := range []string{"store.test", "mirror.test"} {
			t.Run(name+" to "+store, func(t *testing.T) {
				overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
					good, mux := file(1, `"1"`), http.NewServeMux()
					mux.Handle("a.test/", byRange(redirect("http://store.test/old"), redirect("http://"+store+"/new")))
					mux.Handle("/old", byRange(cut(good, cutAt, 0), status(403)))
					mux.Handle("/new", cut(good, cutAt, 0))
					via := client(t, serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
						for _, header := range []string{"Authorization", "X-Api-Key"} {
							if value := r.Header.Get(header); (value != "") != (r.Host == "a.test") {
								t.Errorf("%s got the %s %q", r.Host, header, value)
							}
						}
						mux.ServeHTTP(w, r)
					})))
					wantFile(t, openURL(t, keyAdder{via}, "http://user:password@a.test/file"))
				})
			})
		}
	}
}

func TestANewLinkDoesNotLeadToAServerThatCheckRedirectForbids(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		mux := http.NewServeMux()
		mux.Handle("a.test/", byRange(redirect("http://store.test/old"), redirect("http://forbidden.test/new")))
		mux.Handle("store.test/", byRange(cut(file(1, `"1"`), cutAt, 0), status(403)))
		mux.HandleFunc("forbidden.test/", func(http.ResponseWriter, *http.Request) { t.Error("the forbidden server got a request") })
		via, _ := resuming(t, serve(mux), "http://a.test")
		client := http.Client{Transport: via, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
			if r.URL.Host != "store.test" {
				return errors.New("the host is not allowed")
			}
			return nil
		}}
		resp, err := client.Get("http://a.test/file")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if _, err := io.ReadAll(resp.Body); err == nil || !strings.Contains(err.Error(), "ResumeRedirect") {
			t.Errorf("got %v; want an error that names ResumeRedirect", err)
		}
	})
}

func TestAPostIsNotRepeatedForANewLink(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		var posts atomic.Int32
		mux := http.NewServeMux()
		mux.HandleFunc("POST /exports", func(w http.ResponseWriter, r *http.Request) {
			posts.Add(1)
			http.Redirect(w, r, "http://store.test/link", http.StatusSeeOther)
		})
		mux.Handle("/link", byRange(cut(file(1, `"1"`), cutAt, 0), status(403)))
		via, _ := resuming(t, serve(mux), "http://a.test")
		resp, err := (&http.Client{Transport: via}).Post("http://a.test/exports", "text/plain", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if _, err := io.ReadAll(resp.Body); err == nil || posts.Load() != 1 {
			t.Errorf("got %v after %d posts", err, posts.Load())
		}
	})
}

func TestAHeaderThatCheckRedirectRemovesStaysRemoved(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		good, mux := file(1, `"1"`), http.NewServeMux()
		mux.Handle("/file", byRange(redirect("/old"), redirect("/new")))
		mux.Handle("/old", byRange(cut(good, cutAt, 0), status(403)))
		mux.HandleFunc("/new", func(w http.ResponseWriter, r *http.Request) {
			if value := r.Header.Get("Authorization"); value != "" {
				t.Errorf("the link got the Authorization %q", value)
			}
			good(w, r)
		})
		via, _ := resuming(t, serve(mux), "http://a.test")
		client := http.Client{Transport: via, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
			r.URL.User = nil
			r.Header.Del("Authorization")
			return nil
		}}
		resp, err := client.Get("http://user:password@a.test/file")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		wantFile(t, resp.Body)
	})
}
