package failoverhttp_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
)

// TestServerThatStartsLate sends a request to a port that is not listening yet. The request must
// not be sent twice, and its body can be read only once.
func TestServerThatStartsLate(t *testing.T) {
	at := nobody(t)
	tried := make(chan struct{}, 100)
	s := newSetup(t, failover.Config{Await: time.Minute, Hooks: failover.Hooks{Routed: func(_ context.Context, _, _ string, _ int) { tried <- struct{}{} }}}, nil, at)
	go func() {
		for range 5 { // more often than MaxAttempts allows
			<-tried
		}
		l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", strings.TrimPrefix(at, "http://"))
		if err != nil {
			t.Error(err)
			return
		}
		srv := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })}
		t.Cleanup(func() { _ = srv.Close() })
		_ = srv.Serve(l)
	}()
	body := &trackedBody{Reader: strings.NewReader("payload")}
	req := request(t, http.MethodPost, "http://svc/", "payload")
	req.Body, req.GetBody = body, nil
	if code, got := read2(s.client.Do(req))(t); code != http.StatusOK || got != "payload" {
		t.Errorf("got %d %q", code, got)
	}
	body.wantClosed(t)
}
