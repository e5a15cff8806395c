package downloads

import (
	"net/http"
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
	clients := map[string]func(*testing.T, http.RoundTripper) http.RoundTripper{
		"a group": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			via, _ := resuming(t, base, "http://a.test")
			return via
		},
		"Only": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			via, _ := resuming(t, base, "http://a.test")
			return via.Only("a.test")
		},
		"any host": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			p, _ := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{
				Base: base, Hosts: map[string]failover.Config{"store.test": {}},
				Configure: func(_ string, t *failoverhttp.Transport) { t.Resume = true },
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
