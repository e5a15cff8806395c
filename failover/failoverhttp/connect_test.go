package failoverhttp_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
)

const connectStream = "application/connect+proto"

// endOfStream returns the last frame of a Connect stream that fails with the given code.
func endOfStream(code string) string {
	return web(2, fmt.Sprintf(`{"error":{"code":%q,"message":"x"}}`, code))
}

// TestConnectStreams checks that the streams of Connect are classified by their end-of-stream message,
// and reach the caller unchanged, however they are fragmented.
func TestConnectStreams(t *testing.T) {
	for name, tc := range map[string]struct {
		body string
		want []breaker.Outcome
	}{
		"OK":                           {web(0, "reply") + web(2, "{}"), is(success)},
		"no message":                   {web(2, "{}"), is(success)},
		"a null error":                 {web(2, `{"error":null}`), is(success)},
		"unavailable":                  {endOfStream("unavailable"), is(failure)},
		"unknown":                      {endOfStream("unknown"), is(failure)},
		"deadline_exceeded":            {endOfStream("deadline_exceeded"), is(failure)},
		"data_loss":                    {endOfStream("data_loss"), is(failure)},
		"resource_exhausted":           {endOfStream("resource_exhausted"), is(neutral)},
		"unauthenticated":              {endOfStream("unauthenticated"), is(neutral)},
		"not_found":                    {endOfStream("not_found"), is(neutral)},
		"after messages":               {web(0, "a") + web(1, packed("b")) + endOfStream("internal"), is(success, failure)},
		"a watch whose time is up":     {web(0, "a") + endOfStream("deadline_exceeded"), is(success)},
		"a message like an error":      {web(0, `{"error":{"code":"internal"}}`) + web(2, "{}"), is(success)},
		"metadata like an error":       {web(2, `{"metadata":{"error":{"code":"internal"}}}`), is(success)},
		"fields in another order":      {web(2, `{"metadata":{"a":["b"]}, "error":{"details":[{"code":1}], "code":"internal"}}`), is(failure)},
		"a compressed end":             {web(3, packed(`{"error":{"code":"unavailable"}}`)), is(failure)},
		"a very long error":            {web(2, `{"error":{"code":"internal","message":"`+strings.Repeat("x", 20000)+`"}}`), is(failure)},
		"a code that is not defined":   {endOfStream("other"), is(success)},
		"an end that is not JSON":      {web(2, "unavailable"), is(success)},
		"the trailer flag of gRPC-Web": {web(0x80, "grpc-status: 14") + web(2, "{}"), is(success)},
	} {
		for _, slowly := range []bool{false, true} {
			inBubble(t, fmt.Sprintf("%s, byte by byte: %t", name, slowly), func(t *testing.T) {
				s := newSetup(t, failover.Config{}, stub(func(*http.Request) (*http.Response, error) {
					resp := respond(200, "Content-Type", connectStream)
					body := io.Reader(strings.NewReader(tc.body))
					if slowly {
						body = iotest.OneByteReader(body)
					}
					resp.Body = io.NopCloser(body)
					return resp, nil
				}), "http://a")
				resp, err := s.client.Post("http://svc/", connectStream, http.NoBody)
				if code, body := read(t, resp, err); code != http.StatusOK || body != tc.body {
					t.Errorf("got %d, %q", code, body)
				}
				s.Want(t, tc.want...)
			})
		}
	}
}
