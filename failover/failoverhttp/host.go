package failoverhttp

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/dialtimeout"
	"github.com/murmuration-go/murmuration/internal/attempts"
)

// of returns the conns for endpoints with a Host, and c itself if host is empty. net/http keeps the
// connections of each address apart, but takes the name in the certificate and the proxy from the
// address. So all endpoints with the same Host share a copy of the base that has another name.
func (c *conns) of(host string) *conns {
	if host == "" || c.plain == nil {
		return c
	}
	h := c.hosts.All()[host]
	if h == nil {
		c.hosts.Change(func(all map[string]*conns) {
			if h = all[host]; h == nil {
				h = newConns(c.group, withServerName(c.plain, host))
				put(all, host, h)
			}
		})
	}
	return h
}

// withServerName returns a copy of a transport that calls servers by the name host, whatever their
// addresses.
func withServerName(t *http.Transport, host string) *http.Transport {
	c := clone(t)
	proxies := secureProxies{base: t}
	open := func(proxy *url.URL) *url.URL { return proxy }
	if c.Dial == nil || c.DialContext != nil { //nolint:staticcheck // programs may still set Dial
		c.DialContext = dialtimeout.Within(c.DialContext)
		if !dialsTLS(c) { // otherwise that calls https proxies
			c.DialContext, open = proxies.over(c.DialContext), proxies.open
		}
	}
	if c.TLSClientConfig == nil {
		c.TLSClientConfig = new(tls.Config)
	}
	if c.TLSClientConfig.ServerName == "" { // otherwise the application has decided on a name
		c.TLSClientConfig.ServerName = (&url.URL{Host: host}).Hostname()
	}
	if proxy := c.Proxy; proxy != nil {
		c.Proxy = func(r *http.Request) (*url.URL, error) { // NO_PROXY lists names rather than addresses
			named, to := *r, *r.URL
			to.Host, named.URL = host, &to
			by, err := proxy(&named)
			return open(by), err
		}
	}
	return c
}

// dialsTLS reports whether the application makes the connections with TLS itself.
func dialsTLS(t *http.Transport) bool {
	return t != nil && (t.DialTLSContext != nil || t.DialTLS != nil) //nolint:staticcheck // an application may still use the old DialTLS
}

// explainHost explains the error of an attempt that has failed because the base checks the certificate
// of an endpoint with a Host against its address.
func (c *conns) explainHost(err error, e *failover.Endpoint) error {
	if e.Host == "" || c.plain != nil && !dialsTLS(c.plain) {
		return err
	}
	var wrong x509.HostnameError
	if !errors.As(err, &wrong) || wrong.Host == (&url.URL{Host: e.Host}).Hostname() {
		return err
	}
	return &attempts.UnsentError{Err: fmt.Errorf("failoverhttp: the base %T checks the certificate of endpoint %q for %q and not for its Host %q: "+
		"use a *http.Transport without DialTLSContext as base, and put wrappers around it by failoverhttp.Wrap; or, if all endpoints have the same Host, set it as ServerName in the TLS configuration that the base uses: %w",
		c.base, e.Name, wrong.Host, e.Host, err)}
}
