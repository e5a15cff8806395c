package downloads

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

const size, cutAt = 300_000, 100_000

func content(version byte, length int) []byte {
	b := make([]byte, length)
	rand.NewChaCha8([32]byte{version}).Read(b)
	return b
}

func file(version byte, etag string) http.HandlerFunc {
	b := content(version, size)
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", etag)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b))
	}
}

// cutWriter aborts a response after some bytes and a stall.
type cutWriter struct {
	http.ResponseWriter
	left  int
	stall time.Duration
}

func (w *cutWriter) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p[:min(len(p), w.left)])
	w.left -= n
	if n < len(p) {
		w.ResponseWriter.(http.Flusher).Flush()
		time.Sleep(w.stall + time.Millisecond)
		panic(http.ErrAbortHandler)
	}
	return n, err
}

func cut(h http.HandlerFunc, after int, stall time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { h(&cutWriter{w, after, stall}, r) }
}

// hangUp closes the connection without a response, as a TCP proxy does while its server is down.
func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// inTurn uses one handler for each request, and the last one for all others.
func inTurn(all ...http.HandlerFunc) http.HandlerFunc {
	var n atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) { all[min(int(n.Add(1)), len(all))-1](w, r) }
}

func withHeader(h http.HandlerFunc, name, value string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set(name, value)
		h(w, r)
	}
}

// overBothProtocols runs a test in virtual time. Its function serve returns a transport to a handler.
func overBothProtocols(t *testing.T, test func(t *testing.T, serve func(http.Handler) *http.Transport)) {
	for _, http2 := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Hour) })
			test(t, func(h http.Handler) *http.Transport {
				p, l := new(http.Protocols), bufconn.Listen(1<<16)
				p.SetHTTP1(!http2)
				p.SetUnencryptedHTTP2(http2)
				s := &http.Server{Handler: h, Protocols: p}
				go s.Serve(nettest.PipeDeadlines(l))
				t.Cleanup(func() { s.Close() })
				return &http.Transport{Protocols: p, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return l.DialContext(ctx) }}
			})
		})
	}
}

func resuming(t *testing.T, base http.RoundTripper, urls ...string) (*failoverhttp.Transport, *failover.Group) {
	var c failover.Config
	for i, u := range urls {
		c.Endpoints = append(c.Endpoints, failover.Endpoint{URL: u, Priority: i})
	}
	g, err := failover.New("files", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	via := failoverhttp.NewTransport(g, base)
	via.Resume = true
	via.StallTimeout = 30 * time.Second
	return via, g
}

func open(t *testing.T, via http.RoundTripper) io.ReadCloser {
	t.Helper()
	resp, err := (&http.Client{Transport: via}).Get("http://a.test/file")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp.Body
}

func TestResume(t *testing.T) {
	type turns = []http.HandlerFunc
	good, changed := file(1, `"1"`), file(2, `"2"`)
	broken := cut(good, cutAt, 0)
	down := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) }
	redirect := func(to string) http.HandlerFunc { return http.RedirectHandler(to, 302).ServeHTTP }
	for name, c := range map[string]struct {
		primary turns
		standby http.HandlerFunc
		reason  string
	}{
		"repeated cuts":               {primary: turns{broken}},
		"a cut before the first byte": {primary: turns{cut(good, 0, 0), good}},
		"a cut in the overlap":        {primary: turns{broken, cut(good, 10, 0), good}},
		"a restart":                   {primary: turns{broken, down, down, down, good}},
		"a stall":                     {primary: turns{cut(good, cutAt, time.Minute), good}},
		"a redirect":                  {primary: turns{redirect("/v2"), broken}},
		"a redirect to another host":  {primary: turns{redirect("http://cdn.test/"), broken}},
		"a failover":                  {primary: turns{cut(good, 10, 0)}, standby: good},
		"a standby with another file": {primary: turns{broken}, standby: changed},
		"a changed file":              {primary: turns{broken, changed}, reason: "ETag has changed"},
		"a reused ETag":               {primary: turns{broken, file(2, `"1"`)}, reason: "content differs"},
		"an ignored Range":            {primary: turns{broken, withHeader(good, "Range", "")}, reason: "ignored the Range"},
		"an ignored If-Range":         {primary: turns{broken, withHeader(changed, "If-Range", "")}, reason: "ETag has changed"},
		"a wrong offset":              {primary: turns{broken, withHeader(good, "Range", "bytes=5-")}, reason: "another range"},
		"status 416":                  {primary: turns{broken, withHeader(good, "Range", "bytes=9999999-")}, reason: "416"},
		"a weak ETag":                 {primary: turns{cut(file(1, `W/"1"`), cutAt, 0)}, reason: "no strong ETag"},
		"a peer that hangs up":        {primary: turns{broken, hangUp}, reason: "cannot be resumed"},
		"no progress":                 {primary: turns{cut(good, 5000, 0)}, reason: "without progress"},
	} {
		t.Run(name, func(t *testing.T) {
			overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
				mux, urls := http.NewServeMux(), []string{"http://a.test"}
				mux.Handle("/", inTurn(c.primary...))
				if c.standby != nil {
					mux.Handle("b.test/", c.standby)
					urls = append(urls, "http://b.test")
				}
				via, g := resuming(t, serve(mux), urls...)
				got, err := io.ReadAll(open(t, via))
				if !bytes.HasPrefix(content(1, size), got) || (err == nil) != (len(got) == size) {
					t.Errorf("got %d wrong bytes and %v", len(got), err)
				}
				if !strings.Contains(fmt.Sprint(err), cmp.Or(c.reason, "<nil>")) {
					t.Errorf("got the error %v, want %q", err, c.reason)
				}
				if errors.Is(err, io.EOF) {
					t.Errorf("the error %v matches io.EOF", err)
				}
				if n := g.Status().Calls.Failed; (n == 0) != (err == nil) {
					t.Errorf("the status has %d failed calls after the error %v", n, err)
				}
			})
		})
	}
}

// TestIdenticalBytesOrAnError draws cuts, and changes of the file. Without a change, few downloads fail.
func TestIdenticalBytesOrAnError(t *testing.T) {
	versions := []http.HandlerFunc{file(1, `"1"`), file(2, `"2"`), file(3, `"1"`), withHeader(file(2, `"2"`), "If-Range", "")}
	want := content(1, size)
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		for _, choices := range []int{1, len(versions)} {
			via, _ := resuming(t, serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				h := versions[0]
				if r.Header.Get("Range") != "" {
					h = versions[random.N(choices)]
				}
				cut(h, 16+random.N(size), 0)(w, r)
			})), "http://a.test")
			failed := 0
			for range 50 {
				got, err := io.ReadAll(open(t, via))
				if !bytes.HasPrefix(want, got) || (err == nil) != (len(got) == size) {
					t.Fatalf("got %d wrong bytes and %v", len(got), err)
				}
				if err != nil {
					failed++
				}
			}
			if choices == 1 && failed > 5 {
				t.Errorf("%d of 50 downloads of one file have failed", failed)
			}
		}
	})
}

func TestDownloadOutlastsTheEvictionOfItsHost(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		p, _ := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{
			Base: serve(cut(file(1, `"1"`), cutAt, 20*time.Minute)), Configure: func(_ string, t *failoverhttp.Transport) { t.Resume = true },
		})
		defer p.Close()
		if got, err := io.ReadAll(open(t, p)); !bytes.Equal(got, content(1, size)) {
			t.Errorf("got %d bytes and %v", len(got), err)
		}
	})
}

func TestCloseEndsAContinuation(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, serve func(http.Handler) *http.Transport) {
		hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
		via, _ := resuming(t, serve(inTurn(cut(file(1, `"1"`), cutAt, 0), hang)), "http://a.test")
		body, start := open(t, via), time.Now()
		time.AfterFunc(time.Second, func() { body.Close() })
		if _, err := io.ReadAll(body); err == nil || time.Since(start) != time.Second {
			t.Errorf("got %v after %v", err, time.Since(start))
		}
	})
}
