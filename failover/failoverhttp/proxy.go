package failoverhttp

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/murmuration-go/murmuration/failover/internal/dialtimeout"
)

// secureProxies connects a transport to its https proxies. net/http would verify their certificates
// against the name in TLSClientConfig, which is the endpoint's. So net/http is given an http URL
// for such a proxy, and a connection whose TLS handshake is already complete.
type secureProxies struct {
	base  *http.Transport // has the application's settings
	known sync.Map        // the addresses of the https proxies; kept as long as the transport
}

// asPlainHTTP returns the proxy URL that net/http should see.
func (s *secureProxies) asPlainHTTP(proxy *url.URL) *url.URL {
	// net/http would dial a non-ASCII name as Punycode.
	if proxy == nil || proxy.Scheme != "https" || strings.ContainsFunc(proxy.Host, func(r rune) bool { return r > '~' }) {
		return proxy
	}
	u := *proxy
	u.Scheme = "http"
	if u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), "443")
	}
	s.known.Store(net.JoinHostPort(u.Hostname(), u.Port()), true)
	return &u
}

// wrapDial returns a function that connects with dial, and adds TLS for https proxies.
func (s *secureProxies) wrapDial(dial dialtimeout.Dial) dialtimeout.Dial {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		if _, ok := s.known.Load(addr); !ok || err != nil {
			return c, err
		}
		if d := s.base.TLSHandshakeTimeout; d > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, d)
			defer cancel()
		}
		config := s.base.TLSClientConfig.Clone()
		if config == nil {
			config = new(tls.Config)
		}
		if config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(addr)
		}
		config.NextProtos = nil // net/http speaks HTTP/1 to the proxy, so HTTP/2 must not be offered.
		secure := tls.Client(c, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = c.Close()
			return nil, err
		}
		return secure, nil
	}
}
