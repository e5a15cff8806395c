// Package overhttp routes the requests of other projects' tests through failoverhttp, as if their
// authors had created a group for each service. Each test server counts as one service.
package overhttp

import (
	"errors"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"sync"
	"unsafe"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// Chosen returns the RoundTripper that the environment variable SEND_BY selects: base itself, a
// Transport for each server (group), a PerHost (perhost), or a no-op wrapper (wrapper). It returns
// the same one for the same base.
func Chosen(base http.RoundTripper) http.RoundTripper {
	switch os.Getenv("SEND_BY") {
	case "group":
		return kept(base, &servers{base: base})
	case "perhost":
		if t, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base}); err == nil {
			return kept(base, t)
		}
	case "wrapper":
		return kept(base, &wrapper{base})
	}
	return base
}

var chosen sync.Map // by base transport

func kept(base, over http.RoundTripper) http.RoundTripper {
	first, _ := chosen.LoadOrStore(identity(base), over)
	return first.(http.RoundTripper)
}

// identity returns a map key for base. A function is not comparable, so its key is the two words of
// the interface value, which all copies of that value share.
func identity(base http.RoundTripper) any {
	if reflect.TypeOf(base).Comparable() {
		return base
	}
	return *(*[2]unsafe.Pointer)(unsafe.Pointer(&base))
}

type wrapper struct{ http.RoundTripper }

func (w *wrapper) CloseIdleConnections() { closeIdle(w.RoundTripper) }

func closeIdle(rt http.RoundTripper) {
	if c, ok := rt.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}

type servers struct {
	base http.RoundTripper
	over sync.Map // a *failoverhttp.Transport by the server's URL
}

func (s *servers) RoundTrip(r *http.Request) (*http.Response, error) {
	t, err := s.to(first(r).URL)
	if err != nil {
		return s.base.RoundTrip(r) // No group can be created for this address.
	}
	return t.RoundTrip(r)
}

// first returns the original request of a chain of redirects. A real program uses one Transport for
// the whole chain.
func first(r *http.Request) *http.Request {
	for r.Response != nil && r.Response.Request != nil {
		r = r.Response.Request
	}
	return r
}

func (s *servers) to(u *url.URL) (*failoverhttp.Transport, error) {
	if u == nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("not the URL of a server")
	}
	server := u.Scheme + "://" + u.Host
	if t, ok := s.over.Load(server); ok {
		return t.(*failoverhttp.Transport), nil
	}
	g, err := failover.New("server", failover.Config{Endpoints: []failover.Endpoint{{URL: server}}})
	if err != nil {
		return nil, err
	}
	t, _ := s.over.LoadOrStore(server, failoverhttp.NewTransport(g, s.base))
	return t.(*failoverhttp.Transport), nil
}

func (s *servers) CloseIdleConnections() {
	closeIdle(s.base)
	s.over.Range(func(_, t any) bool {
		t.(*failoverhttp.Transport).CloseIdleConnections()
		return true
	})
}
