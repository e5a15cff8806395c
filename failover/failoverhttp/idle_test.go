package failoverhttp_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

// TestOneConnectionIsClosed has a server close a connection just as a request arrives on it, while
// 29 others are idle. Only that connection is replaced.
func TestOneConnectionIsClosed(t *testing.T) {
	const all = 30
	var opened, arrived atomic.Int64
	var closes atomic.Bool
	gather := make(chan struct{})
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if closes.Swap(false) {
			if c, _, err := w.(http.Hijacker).Hijack(); err == nil {
				_ = c.Close()
			}
			return
		}
		if n := arrived.Add(1); n == all {
			close(gather)
		} else if n > 0 {
			<-gather
		}
	}))
	srv.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			opened.Add(1)
		}
	}
	srv.Start()
	defer srv.Close()
	s := newSetup(t, failover.Config{}, &http.Transport{MaxIdleConnsPerHost: all}, srv.URL)
	burst := func() {
		var calls sync.WaitGroup
		for range all {
			calls.Go(func() {
				resp, err := s.client.Get("http://svc/")
				if err == nil {
					_ = resp.Body.Close()
				}
			})
		}
		calls.Wait()
	}
	burst()
	for _, method := range []string{"GET", "POST"} {
		before := opened.Load()
		arrived.Store(-10)
		closes.Store(true)
		if resp, err := s.client.Do(request(t, method, "http://svc/", "")); err == nil {
			_ = resp.Body.Close()
		}
		arrived.Store(0)
		gather = make(chan struct{})
		burst()
		if n := opened.Load() - before; n > 2 {
			t.Errorf("%d new connections after a %s", n, method)
		}
	}
}
