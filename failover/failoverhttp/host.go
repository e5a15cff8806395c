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
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// forHost returns the pools for endpoints with the given Host, or c itself if host is empty.
// net/http pools connections by address, but also derives the TLS server name and the proxy from
// the address. So all endpoints with the same Host share a copy of the base that uses the Host
// instead.
func (c *connPools) forHost(host string) *connPools {
	if host == "" || c.httpTransport == nil {
		return c
	}
	h := c.hosts.All()[host]
	if h == nil {
		c.hosts.Update(func(all map[string]*connPools) {
			h = all[host]
			if h == nil {
				h = newConnPools(c.group, withServerName(c.httpTransport, host), c.original)
				putBounded(all, host, h)
			}
		})
	}
	return h
}

// withServerName returns a copy of a transport that uses host as the name of every server, whatever
// its address.
func withServerName(t *http.Transport, host string) *http.Transport {
	c := clone(t)
	proxies := secureProxies{base: t}
	rewriteProxy := func(proxy *url.URL) *url.URL { return proxy }
	if c.Dial == nil || c.DialContext != nil { //nolint:staticcheck // programs may still set Dial
		c.DialContext = dialtimeout.Wrap(c.DialContext)
		if !dialsTLS(c) { // a custom TLS dialer connects to https proxies itself
			c.DialContext = proxies.wrapDial(c.DialContext)
			rewriteProxy = proxies.asPlainHTTP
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
			to := *r.URL
			to.Host = host
			named := *r
			named.URL = &to
			proxyURL, err := proxy(&named)
			return rewriteProxy(proxyURL), err
		}
	}
	return c
}

// dialsTLS reports whether the transport has a custom TLS dialer.
func dialsTLS(t *http.Transport) bool {
	return t != nil && (t.DialTLSContext != nil || t.DialTLS != nil) //nolint:staticcheck // an application may still use the old DialTLS
}

// explainHost explains the error of an attempt that has failed because the base checks the
// certificate of an endpoint with a Host against its address.
func (c *connPools) explainHost(err error, e *failover.Endpoint) error {
	if e.Host == "" || c.httpTransport != nil && !dialsTLS(c.httpTransport) {
		return err
	}
	var wrong x509.HostnameError
	if !errors.As(err, &wrong) || wrong.Host == (&url.URL{Host: e.Host}).Hostname() {
		return err
	}
	return &attempts.UnsentError{Err: fmt.Errorf("failoverhttp: the base %T checks the certificate of endpoint %q for %q and not for its Host %q: "+
		"use a *http.Transport without DialTLSContext as base, and add wrappers with failoverhttp.Wrap; or, if all endpoints have the same Host, set it as ServerName in the TLS configuration that the base uses: %w",
		c.base, publicname.Of("", e.Name), wrong.Host, e.Host, err)}
}
