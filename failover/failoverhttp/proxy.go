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

// secureProxies makes the connections of a transport to its https proxies. net/http would check their certificates for the
// name in TLSClientConfig, which is that of the endpoint. So it is told that such a proxy speaks http, and gets a
// connection on which the TLS handshake is over.
type secureProxies struct {
	base  *http.Transport // has the application's settings
	known sync.Map        // by address
}

// open returns the URL of a proxy as net/http is to see it.
func (s *secureProxies) open(proxy *url.URL) *url.URL {
	if proxy == nil || proxy.Scheme != "https" || strings.ContainsFunc(proxy.Host, func(r rune) bool { return r > '~' }) { // net/http would dial such a name in another form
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

// over returns a function that connects by dial, and by TLS to https proxies.
func (s *secureProxies) over(dial dialtimeout.Dial) dialtimeout.Dial {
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
		config.NextProtos = nil
		secure := tls.Client(c, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = c.Close()
			return nil, err
		}
		return secure, nil
	}
}
