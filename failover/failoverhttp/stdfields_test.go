package failoverhttp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
)

var errProtocol, errDialed = errors.New("sent by the protocol"), errors.New("dialed")

type failingProtocol struct{}

func (failingProtocol) RoundTrip(*http.Request) (*http.Response, error) { return nil, errProtocol }

func baseWithProtocol() *http.Transport {
	base := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, errDialed }}
	base.RegisterProtocol("http", failingProtocol{})
	base.RegisterProtocol("https", failingProtocol{})
	return base
}

func TestStandardLibraryFields(t *testing.T) {
	if got, _ := registeredProtocol(baseWithProtocol(), "https"); got != (failingProtocol{}) {
		t.Error("net/http has changed where it keeps registered protocols")
	}
	plain := new(http.Transport)
	plain.CloseIdleConnections() // sets up HTTP/2
	if got, known := registeredProtocol(plain, "https"); got != nil || !known {
		t.Errorf("net/http has changed how it registers HTTP/2: %T", got)
	}
	if !isInMemory(io.NopCloser(strings.NewReader("x"))) {
		t.Error("io.NopCloser has changed")
	}
	for _, body := range []io.Reader{bytes.NewBufferString("body"), bytes.NewReader([]byte("body")), strings.NewReader("body")} {
		if r, _ := http.NewRequestWithContext(t.Context(), "PUT", "http://a.test/", body); mayShareBody(r) {
			t.Errorf("http.NewRequest has changed its GetBody for a %T", body)
		}
	}
}

func TestUnknownProtocolsAreNotBypassed(t *testing.T) {
	defer func(old reflect.StructField) { protocolsField = old }(protocolsField)
	protocolsField = reflect.StructField{}
	base, r := baseWithProtocol(), httptest.NewRequestWithContext(t.Context(), "GET", "https://a.test/", nil)
	if _, err := sendVia(base, clone(base), "", r); !errors.Is(err, errProtocol) {
		t.Errorf("got %v, want %v", err, errProtocol)
	}
	if !newConnPools(nil, base, base).needsClose(r.URL) {
		t.Error("a retry would not ask for a new connection")
	}
}

func TestCopyTreatsUpgradesLikeTheBase(t *testing.T) {
	base := baseWithProtocol()
	for _, url := range []string{"http://a.test/", "https://a.test/"} {
		for _, h := range [][2]string{{"Upgrade", "websocket"}, {"keep-alive,upgrade", "WebSocket"}, {"upgraded", "websocket"}, {"Upgrade", "SPDY/3.1"}} {
			r := httptest.NewRequestWithContext(t.Context(), "GET", url, nil)
			r.Header = http.Header{"Connection": {h[0]}, "Upgrade": {h[1]}}
			_, want := base.RoundTrip(r)
			if _, got := sendVia(base, clone(base), "", r); !errors.Is(got, want) {
				t.Errorf("%s with %q: got %v, want %v", url, h, got, want)
			}
		}
	}
}
