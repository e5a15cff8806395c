package failoverhttp_test

import (
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// web returns a frame of gRPC-Web or Connect.
func web(flags byte, text string) string {
	n := len(text)
	return string([]byte{flags, byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}) + text
}

func packed(text string) string {
	var b strings.Builder
	z := gzip.NewWriter(&b)
	_, _ = io.WriteString(z, text)
	_ = z.Close()
	return b.String()
}

// inBubble runs a subtest in virtual time.
func inBubble(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { virtualtime.Test(t, f) })
}

// TestGRPCWeb checks that gRPC-Web responses are classified by the grpc-status in their bodies, and
// reach the caller unchanged, however they are fragmented.
func TestGRPCWeb(t *testing.T) {
	trailer := func(status string) string { return web(0x80, "grpc-status: "+status+"\r\ngrpc-message: x\r\n") }
	for name, tc := range map[string]struct {
		body string
		want []breaker.Outcome
	}{
		"OK":                             {web(0, "reply") + trailer("0"), []breaker.Outcome{success}},
		"nothing but a trailer":          {trailer("14"), []breaker.Outcome{failure}},
		"after messages":                 {web(0, "a") + web(0, "") + web(0, strings.Repeat("b", 2000)) + trailer("13"), []breaker.Outcome{success, failure}},
		"a compressed trailer":           {web(0x81, packed("grpc-status: 14\r\n")), []breaker.Outcome{failure}},
		"after a compressed message":     {web(1, packed("a")) + web(0, strings.Repeat("b", 2000)) + web(0x81, packed("grpc-status: 13\r\n")), []breaker.Outcome{success, failure}},
		"an unknown compression":         {web(0x81, "grpc-status: 14"), []breaker.Outcome{success}},
		"no fault of the pod":            {trailer("5"), []breaker.Outcome{neutral}},
		"other names":                    {web(0x80, "Grpc-Message: grpc-status: 14\r\nGRPC-Status:0"), []breaker.Outcome{success}},
		"a very long trailer":            {web(0x80, strings.Repeat("x: y\r\n", 5000)+"grpc-status: 14"), []breaker.Outcome{success}},
		"something behind the trailer":   {trailer("14") + "more", []breaker.Outcome{failure}},
		"an empty trailer":               {web(0x80, "") + "more", []breaker.Outcome{success}},
		"nothing":                        {"", []breaker.Outcome{success}},
		"a frame that promises too much": {"\x80\xff\xff\xff\xffgrpc-status: 14", []breaker.Outcome{failure}},
	} {
		for _, how := range []struct{ slowly, text bool }{{false, false}, {true, false}, {false, true}, {true, true}} {
			inBubble(t, fmt.Sprintf("%s, %+v", name, how), func(t *testing.T) {
				kind, sent := "application/grpc-web+proto", tc.body
				if how.text { // in two parts, each with its padding
					at, encode := min(len(sent), 4), base64.StdEncoding.EncodeToString
					kind, sent = "application/grpc-web-text", encode([]byte(sent[:at]))+encode([]byte(sent[at:]))
				}
				s := newSetup(t, failover.Config{}, stub(func(*http.Request) (*http.Response, error) {
					resp := respond(200)
					resp.Header.Set("Content-Type", kind)
					body := io.Reader(strings.NewReader(sent))
					if how.slowly {
						body = iotest.OneByteReader(body)
					}
					resp.Body = io.NopCloser(body)
					return resp, nil
				}), "http://a")
				resp, err := s.client.Post("http://svc/", "application/grpc-web+proto", http.NoBody)
				if code, body := read(t, resp, err); code != http.StatusOK || body != sent {
					t.Errorf("got %d, %q", code, body)
				}
				s.Want(t, tc.want...)
			})
		}
	}
}

// TestQuotaOfGRPC checks that RESOURCE_EXHAUSTED is a quota rejection, although it comes with
// status 200.
func TestQuotaOfGRPC(t *testing.T) {
	for status, want := range map[string]float64{"8": 1, "14": 0, "0": 0} {
		for _, kind := range []string{"application/grpc", "application/grpc-web"} {
			inBubble(t, kind+" "+status, func(t *testing.T) {
				l, _ := quota.New("vendor", quota.Config{})
				s := newSetup(t, failover.Config{Quotas: []*quota.Limiter{l}}, stub(func(*http.Request) (*http.Response, error) {
					if kind == "application/grpc" {
						return respond(200, "Content-Type", kind, "Grpc-Status", status), nil
					}
					resp := respond(200, "Content-Type", kind)
					resp.Body = io.NopCloser(strings.NewReader(web(0x80, "grpc-status: "+status)))
					return resp, nil
				}), "http://a")
				read2(s.client.Post("http://svc/", kind, http.NoBody))(t)
				if got := l.Explain().Sums.Refused; got != want {
					t.Errorf("%v calls count as refused", got)
				}
			})
		}
	}
}

// TestGRPCWebStream has a server send a message and wait. The caller gets it at once.
func TestGRPCWebStream(t *testing.T) {
	r, w := io.Pipe()
	defer func() { _ = w.Close() }()
	s := newSetup(t, failover.Config{}, stub(func(*http.Request) (*http.Response, error) {
		resp := respond(200)
		resp.Header.Set("Content-Type", "application/grpc-web")
		resp.Body = r
		return resp, nil
	}), "http://a")
	go func() { _, _ = io.WriteString(w, web(0, "hello")) }()
	resp, err := s.client.Post("http://svc/", "application/grpc-web", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(web(0, "hello")))
	if _, err := io.ReadFull(resp.Body, got); err != nil || string(got) != web(0, "hello") {
		t.Errorf("got %q, %v", got, err)
	}
	_ = resp.Body.Close()
}

// FuzzFrames parses arbitrary bodies in two parts.
func FuzzFrames(f *testing.F) {
	f.Add([]byte(web(0, "a")+web(0x80, "grpc-status: 14\r\n")), 3)
	f.Add([]byte(web(0x80, "")+"more"), 5)
	f.Add([]byte(web(0, "a")+web(2, `{"metadata":{"a":["b"]},"error":{"code":"internal"}}`)), 20)
	f.Add([]byte{0x80, 0xff, 0xff, 0xff, 0xff, 'x'}, 1)
	f.Fuzz(func(t *testing.T, body []byte, at int) {
		at = max(min(at, len(body)), 0)
		for _, kind := range []string{"application/grpc-web", connectStream} {
			whole, parts := failoverhttp.StatusInBody(kind, body), failoverhttp.StatusInBody(kind, body[:at], body[at:])
			if whole != parts {
				t.Errorf("%s: %q in one part has status %q, and cut at %d %q", kind, body, whole, at, parts)
			}
		}
	})
}
