package failoverhttp

import (
	"net/http"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

type nilResponder struct{}

func (nilResponder) RoundTrip(*http.Request) (*http.Response, error) { return nil, nil }

func TestCheckReportsNilResponse(t *testing.T) {
	e := failover.Endpoint{Name: "a", URL: "http://a.test"}
	g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{e}})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	transport := NewTransport(g, nilResponder{})
	req, err := transport.checkRequest(&e, "/healthz", false)
	if err != nil {
		t.Fatal(err)
	}
	err = transport.newAddressCheck(&e, req).run(t.Context())
	if err == nil || !strings.Contains(err.Error(), "neither a response nor an error") {
		t.Errorf("got %v, want an error that blames the base", err)
	}
}
