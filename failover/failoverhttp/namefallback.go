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
	stages           sync.Map // the fallbackStage of each Host; fellBack and currentWorks are final
	warning          sync.Once
}

// errNoServerName asks the sender to repeat a request, which the initial transport may then get.
var errNoServerName = errors.New("the wrapper in http.DefaultTransport hides the TLS server name; add it with failoverhttp.Wrap")

func (f *nameFallback) RoundTrip(r *http.Request) (*http.Response, error) {
	h, same := handoffOf(r) // same is false for a request that a wrapper has made itself
	if !same || !needsServerName(r, h.host) {
		return f.current.RoundTrip(r)
	}
	stored, _ := f.stages.LoadOrStore(h.host, untried)
	was := stored.(fallbackStage)
	if was == currentWorks {
		return f.current.RoundTrip(r)
	}
	if was == testingInitial || was == fellBack {
		resp, err := f.initial.RoundTrip(r)
		f.stages.CompareAndSwap(h.host, was, was.afterInitial(err, h.host))
		return resp, err
	}
	resp, err := f.current.RoundTrip(r)
	is := was.afterCurrent(err, h.host)
	f.stages.CompareAndSwap(h.host, was, is)
	if is == was || is == currentWorks {
		return resp, err
	}
	err = fmt.Errorf("%w: %w", errNoServerName, err)
	if is == fellBack {
		f.warning.Do(func() {
			access.To(h.from.group).LogWarning("failoverhttp: HTTPS endpoints with a Host use the previous http.DefaultTransport", err)
		})
	}
	return nil, err
}

// fallbackStage is what a nameFallback has found out about a Host. A server may send any TLS alert
// for a missing name, but also while it starts. The initial transport lacks the wrapper and its
// credentials, so it takes over only if it succeeds between two alerts of the current one.
type fallbackStage uint8

const (
	untried fallbackStage = iota
	alertedOnce
	testingInitial
	retestingCurrent
	fellBack
	currentWorks
)

func (s fallbackStage) afterCurrent(err error, host string) fallbackStage {
	switch {
	case err == nil:
		return currentWorks
	case lacksServerName(err, host):
		return fellBack
	case isAlert(err):
		return s + 1
	}
	return s
}

func (s fallbackStage) afterInitial(err error, host string) fallbackStage {
	switch {
	case lacksServerName(err, host), isAlert(err), errors.As(err, new(x509.UnknownAuthorityError)):
		return untried // The initial transport does no better.
	case err == nil && s == testingInitial:
		return retestingCurrent
	}
	return s
}

func (f *nameFallback) CloseIdleConnections() { httpstack.CloseIdle(f.current) }

// lacksServerName reports whether a certificate was verified for another name than host.
func lacksServerName(err error, host string) bool {
	wrong, ok := errors.AsType[x509.HostnameError](err)
	return ok && wrong.Host != (&url.URL{Host: host}).Hostname()
}

func isAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}
