package main

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// capacity is how many requests a second each backend can handle.
const capacity = 60

// backend is an HTTP server with bounded capacity, whose faults can change while it runs.
type backend struct {
	service, zone string
	status        int // of error responses; 0 means 503. It is set before the first request.
	server        testbed.Server
	queue         testbed.Queue

	mu       sync.Mutex
	stallEnd time.Duration // on the queue's clock
	refuse   float64       // share of the requests that are refused at once
	slow     float64       // factor by which each request takes longer; 0 and 1 change nothing
}

func newBackend(service, zone string, listen func(addr string) (net.Listener, error)) (*backend, error) {
	l, err := listen("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	b := &backend{service: service, zone: zone}
	b.queue = testbed.Queue{Capacity: capacity, StateAt: b.stateAt, NoHistory: true}
	b.queue.Begin(time.Now())
	b.server = testbed.Server{Handler: b.handle, Middleware: retryhttp.Handler, Addr: l.Addr().String()}
	b.server.Serve(l)
	return b, nil
}

func (b *backend) name() string { return b.service + "-" + b.zone }

func (b *backend) handle(ctx context.Context, path string) error {
	err := b.queue.Handle(ctx, path)
	if err != nil && b.status != 0 {
		return testbed.StatusError{Code: b.status}
	}
	return err
}

func (b *backend) stateAt(t time.Duration) testbed.State {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t < b.stallEnd {
		return testbed.State{Share: 0, Fails: b.refuse}
	}
	return testbed.State{Share: 1 / max(b.slow, 1), Fails: b.refuse}
}

// stall pauses the backend for d. Queued requests are served afterwards.
func (b *backend) stall(d time.Duration) {
	end := b.queue.Now() + d
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stallEnd = end
}

// setFaults sets the share of requests that the backend refuses from now on, and the factor by
// which requests take longer.
func (b *backend) setFaults(refuse, slow float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refuse, b.slow = refuse, slow
}
