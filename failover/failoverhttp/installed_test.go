package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// singlePass is a wrapper that admits one request, and drops its context.
type singlePass struct {
	next http.RoundTripper
	used bool
}

func (s *singlePass) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.used {
		return nil, errors.New("the request has passed the wrapper twice")
	}
	s.used = true
	return s.next.RoundTrip(r.WithContext(context.Background()))
}

// TestWrapperInDefaultTransportIsPassedOnce installs a wrapper around a transport with a nil base.
func TestWrapperInDefaultTransportIsPassedOnce(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: server.URL}}})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	defer func(old http.RoundTripper) { http.DefaultTransport = old }(http.DefaultTransport)
	opaque := func(next http.RoundTripper) http.RoundTripper { return struct{ http.RoundTripper }{next} }
	for name, ours := range map[string]http.RoundTripper{
		"NewTransport":   failoverhttp.NewTransport(g, nil),
		"Only":           failoverhttp.NewTransport(g, nil).Only("other.test"),
		"Wrap":           failoverhttp.NewTransport(g, failoverhttp.Wrap(nil, opaque)),
		"StandardClient": failoverhttp.StandardClient().Transport,
	} {
		http.DefaultTransport = &singlePass{next: ours}
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		_ = response.Body.Close()
	}
}

type genericWrapper[T any] struct{ client *http.Client }

func (w genericWrapper[T]) RoundTrip(r *http.Request) (*http.Response, error) {
	return w.client.Transport.RoundTrip(r)
}

func TestHiddenWrapperInDefaultTransportIsPassedOnce(t *testing.T) {
	for name, hide := range map[string]layer{
		"client": func(next http.RoundTripper) http.RoundTripper {
			return &genericWrapper[int]{&http.Client{Transport: next}}
		},
		"interface method": func(next http.RoundTripper) http.RoundTripper { return stub(next.RoundTrip) },
		"method":           func(next http.RoundTripper) http.RoundTripper { return stub(next.(*singlePass).RoundTrip) },
		"closure":          opaqueLayer,
		"quota":            quotaLayer(),
	} {
		for _, hedge := range []*retry.Hedge{nil, {Delay: time.Hour}} {
			t.Run(name, func(t *testing.T) {
				setDefaultTransport(t, stub(returnsRequest))
				c := podOf("a")
				c.Retry.Hedge = hedge
				http.DefaultTransport = hide(&singlePass{next: groupLayer(t, "a", c)(nil)})
				http.DefaultClient.CloseIdleConnections()
				resp, err := http.DefaultClient.Do(request(t, "GET", "http://a/", ""))
				read(t, resp, err)
			})
		}
	}
}

func TestMockWithTheAdapterTypeOfAWrapper(t *testing.T) {
	setDefaultTransport(t, offline(t))
	log, rt := new(requestLog), opaqueLayer(groupLayer(t, "a", podOf("a"))(nil))
	http.DefaultTransport = stub(log.RoundTrip)
	log.wantGet(t, rt, "https://a", "pod.test/x", "pod.test/x")
}

// TestFieldsOfDefaultTransportAreNotRead needs the race detector.
func TestFieldsOfDefaultTransportAreNotRead(t *testing.T) {
	setDefaultTransport(t, offline(t))
	rt := groupLayer(t, "a", podOf("a"))(nil)
	wrapper := &struct {
		stub
		spare http.RoundTripper
	}{stub: returnsRequest}
	http.DefaultTransport = wrapper
	var writer sync.WaitGroup
	writer.Go(func() { wrapper.spare = new(requestLog) })
	getTwice(t, rt)
	writer.Wait()
}

func TestHostIsVerifiedAfterDefaultTransportIsWrapped(t *testing.T) {
	log, base := namedServer(t)
	setDefaultTransport(t, base)
	group := groupLayer(t, "a", podOf("a"))
	for _, rt := range []http.RoundTripper{group(nil), group(quotaLayer()(nil))} {
		http.DefaultTransport = opaqueLayer(base)
		upload := request(t, "POST", "https://a/", "")
		upload.Body, upload.GetBody = io.NopCloser(strings.NewReader("x")), nil
		resp, err := rt.RoundTrip(upload)
		read(t, resp, err)
		log.wantGet(t, rt, "https://a/", "a", "a", "a") // the upload and two attempts
	}
}
