package failoverhttp_test

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestStreamReadUntilItsDeadline(t *testing.T) {
	for contentType, fails := range map[string]bool{"Text/Event-Stream; charset=utf-8": false, "application/x-ndjson": false, "application/json": true} {
		virtualtime.Test(t, func(t *testing.T) {
			g, err := failover.New("a", failover.Config{Endpoints: []failover.Endpoint{{URL: "http://a.test"}}})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			rt := failoverhttp.NewTransport(g, stub(func(r *http.Request) (*http.Response, error) {
				body, sender := io.Pipe()
				context.AfterFunc(r.Context(), func() { sender.CloseWithError(r.Context().Err()) })
				resp := respond(200, "Content-Type", contentType)
				resp.Body, resp.ContentLength = body, -1
				return resp, nil
			}))
			for range 60 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
				resp, err := rt.RoundTrip(request(t, "GET", "http://a/", "").WithContext(ctx))
				if err != nil {
					t.Fatal(err)
				}
				_, _ = io.Copy(io.Discard, resp.Body)
				_ = resp.Body.Close()
				cancel()
			}
			if s := g.Status(); (s.Impact == inspect.ImpactFailing) != fails {
				t.Errorf("%s: the status is %q", contentType, s.Summary)
			}
		})
	}
}
