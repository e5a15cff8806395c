package compat

import (
	"net/http"
	"net/http/httptest"
	"sync"
)

// backend responds to all requests with 200. During a stall, it holds them.
type backend struct {
	*httptest.Server
	mu       sync.Mutex
	running  chan struct{} // closed unless the backend stalls
	stalling bool
}

func newBackend() *backend {
	b := &backend{running: make(chan struct{})}
	close(b.running)
	b.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b.mu.Lock()
		running := b.running
		b.mu.Unlock()
		select {
		case <-running:
		case <-r.Context().Done():
		}
	}))
	return b
}

func (b *backend) stall() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.stalling {
		b.running, b.stalling = make(chan struct{}), true
	}
}

func (b *backend) recover() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stalling {
		close(b.running)
		b.stalling = false
	}
}
