package otel_test

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
)

// The usual network failures, as a real client meets them, have an error.type of their own.
func TestErrorTypesOfTheNetwork(t *testing.T) {
	server := func(h http.HandlerFunc) *httptest.Server {
		s := httptest.NewUnstartedServer(h)
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.TLS = &tls.Config{MinVersion: tls.VersionTLS13}
		t.Cleanup(s.Close)
		return s
	}
	cutsOff := func(linger int) http.HandlerFunc { // 0 is a reset
		return func(w http.ResponseWriter, _ *http.Request) {
			c, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			_ = c.(*net.TCPConn).SetLinger(linger)
			_ = c.Close()
		}
	}
	resets, closes, secure := server(cutsOff(0)), server(cutsOff(-1)), server(http.NotFound)
	resets.Start()
	closes.Start()
	secure.StartTLS()
	old := &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12} // to be refused

	for name, tc := range map[string]struct {
		url    string
		client *tls.Config
		want   string
	}{
		"nobody listens":         {"http://" + clustertest.RefusingAddr(t), nil, "connection_refused"},
		"a reset":                {resets.URL, nil, "connection_reset"},
		"an end without answer":  {closes.URL, nil, "connection_reset"},
		"an unknown certificate": {secure.URL, nil, "secure_connection_error"},
		"no TLS":                 {strings.Replace(resets.URL, "http", "https", 1), nil, "secure_connection_error"},
		"TLS of another version": {secure.URL, old, "secure_connection_error"},
	} {
		l := newLab(t)
		g := l.group(func(c *failover.Config) { c.Endpoints[0].URL, c.Retry.MaxAttempts = tc.url, 1 }, "a")
		client := http.Client{Transport: failoverhttp.NewTransport(g, &http.Transport{TLSClientConfig: tc.client})}
		resp, err := client.Get(tc.url)
		if err == nil {
			_ = resp.Body.Close()
		}
		told := l.spans()
		if len(told) != 2 {
			t.Errorf("%s: %q", name, told)
		}
		for _, line := range told {
			if !strings.Contains(line, " error.type="+tc.want+" ") {
				t.Errorf("%s: %v is told as %s, want %s", name, err, line, tc.want)
			}
		}
	}
}
