package main

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// capacity is how many requests a second each backend can handle.
const capacity = 60

// backend is an HTTP server with bounded capacity: one worker behind an unbounded FIFO queue. Like
// many real servers it ignores cancellation, so a request that has timed out costs as much as any
// other.
type backend struct {
	service, zone string
	url           string
	close         func()

	mu     sync.Mutex
	idleAt time.Time // when the queue will be empty
	refuse float64   // share of the requests that are refused at once
	slow   float64   // factor by which each request takes longer; 0 and 1 change nothing
}

func newBackend(service, zone string) (*backend, error) {
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	b := &backend{service: service, zone: zone, url: "http://" + l.Addr().String()}
	s := &http.Server{Handler: retryhttp.Handler(b), ReadHeaderTimeout: 5 * time.Second}
	b.close = serve(s, l)
	return b, nil
}

// serve starts a server and returns a function that stops it.
func serve(s *http.Server, l net.Listener) (end func()) {
	ended := make(chan struct{})
	go func() { defer close(ended); _ = s.Serve(l) }()
	return func() { _ = s.Close(); <-ended }
}

func (b *backend) name() string { return b.service + "-" + b.zone }

func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	due, ok := b.queue(time.Now(), rand.Float64())
	if !ok {
		http.Error(w, "not now", http.StatusServiceUnavailable)
		return
	}
	t := time.NewTimer(time.Until(due))
	defer t.Stop()
	select {
	case <-t.C:
		_, _ = w.Write([]byte("ok\n"))
	case <-r.Context().Done(): // the request keeps its place in the queue
	}
}

// queue adds a request to the queue and returns when it will complete. ok is false if the request
// is refused, which depends on chance, a uniform random number in [0, 1).
func (b *backend) queue(now time.Time, chance float64) (due time.Time, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if chance < b.refuse {
		return now, false
	}
	if b.idleAt.Before(now) {
		b.idleAt = now
	}
	takes := max(b.slow, 1) / capacity
	b.idleAt = b.idleAt.Add(time.Duration(takes * float64(time.Second)))
	return b.idleAt, true
}

// stall pauses the backend for a duration. Queued requests are served afterwards.
func (b *backend) stall(now time.Time, while time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.idleAt.Before(now) {
		b.idleAt = now
	}
	b.idleAt = b.idleAt.Add(while)
}

// setFaults sets the share of requests that the backend refuses from now on, and the factor by
// which requests take longer.
func (b *backend) setFaults(refuse, slow float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refuse, b.slow = refuse, slow
}
