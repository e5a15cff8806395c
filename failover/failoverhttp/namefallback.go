package failoverhttp

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
)

// adaptDefault implements httpstack.Adapter. It adds a nameFallback if the program has replaced a
// visible *http.Transport in http.DefaultTransport with a RoundTripper that exposes none.
func adaptDefault(global, initial http.RoundTripper) http.RoundTripper {
	current := withSelector(global)
	if bottom, _ := bottomOf(initial); bottom == nil {
		return current
	}
	if bottom, _ := bottomOf(current); bottom != nil {
		return current
	}
	return &nameFallback{current: current, initial: initial}
}

// nameFallback sends with an opaque RoundTripper that has replaced http.DefaultTransport, and so
// cannot be given the TLS server name of an endpoint with a Host. A mock needs none. Only after a
// failed handshake do the requests for that Host therefore use the initial transport.
type nameFallback struct {
	current, initial http.RoundTripper
	works            sync.Map // whether current can reach a Host; no entry while that is unknown
	warning          sync.Once
}

// errNoServerName asks the sender to repeat a request, which the initial transport will then get.
var errNoServerName = errors.New("the wrapper in http.DefaultTransport hides the TLS server name; add it with failoverhttp.Wrap")

func (f *nameFallback) RoundTrip(r *http.Request) (*http.Response, error) {
	h, same := handoffOf(r) // same is false for a request that a wrapper has made itself
	if !same || !needsServerName(r, h.host) {
		return f.current.RoundTrip(r)
	}
	switch works, _ := f.works.Load(h.host); works {
	case true:
		return f.current.RoundTrip(r)
	case false:
		resp, err := f.initial.RoundTrip(r)
		if lacksServerName(err, h.host) || errors.As(err, new(x509.UnknownAuthorityError)) {
			f.works.Delete(h.host) // The initial transport does no better.
		}
		return resp, err
	}
	// Nothing is known of this Host yet, so this request finds out.
	resp, err := f.current.RoundTrip(r)
	if err == nil {
		f.works.Store(h.host, true)
	}
	if !lacksServerName(err, h.host) {
		return resp, err
	}
	f.works.Store(h.host, false)
	err = fmt.Errorf("%w: %w", errNoServerName, err)
	f.warning.Do(func() {
		access.To(h.from.group).LogWarning("failoverhttp: HTTPS endpoints with a Host use the previous http.DefaultTransport", err)
	})
	return nil, err
}

func (f *nameFallback) CloseIdleConnections() { httpstack.CloseIdle(f.current) }

// lacksServerName reports whether a handshake may have failed because it did not name host.
func lacksServerName(err error, host string) bool {
	if wrong, ok := errors.AsType[x509.HostnameError](err); ok {
		return wrong.Host != (&url.URL{Host: host}).Hostname()
	}
	alert, ok := errors.AsType[*net.OpError](err) // A server may reject names that it does not know.
	return ok && alert.Op == "remote error"
}
