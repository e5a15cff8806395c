package failoverhttp_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

// TestSecureProxy checks that an https proxy is verified against its own name, while the endpoint's
// certificate is still verified against its Host.
func TestSecureProxy(t *testing.T) {
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.TLS.ServerName)
	}))
	defer api.Close()
	proxy := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name := r.TLS.ServerName; name != "" { // an IP address is not sent as a server name
			t.Errorf("the proxy is called %q", name)
		}
		if r.Method != http.MethodConnect {
			_, _ = io.WriteString(w, r.Host)
			return
		}
		to, err := new(net.Dialer).DialContext(r.Context(), "tcp", api.Listener.Addr().String())
		if err != nil {
			t.Error(err)
			return
		}
		from, early, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		_, _ = io.WriteString(from, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(to, early)
			_ = to.Close()
		}()
		_, _ = io.Copy(from, to)
		_ = from.Close()
	}))
	defer proxy.Close()
	by, err := url.Parse(proxy.URL)
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range []string{api.URL, "http://pod.test"} {
		base := api.Client().Transport.(*http.Transport).Clone()
		base.Proxy = http.ProxyURL(by)
		s := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: to, Host: "www.example.com"}}}, base)
		if _, body := read2(s.client.Get("http://svc/"))(t); body != "www.example.com" {
			t.Errorf("%s answers %q", to, body)
		}
		s.transport.CloseIdleConnections()
	}
}
