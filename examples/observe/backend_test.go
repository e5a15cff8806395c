package main

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// TestBackend checks when a backend responds under each fault, and that it can refuse requests.
func TestBackend(t *testing.T) {
	const takes = time.Second / capacity
	b, err := newBackend("payments", "a", listenTCP)
	if err != nil {
		t.Fatal(err)
	}
	defer b.server.Close()
	wantDue := func(arrival, want time.Duration) {
		t.Helper()
		if got, err := b.queue.Enqueue(arrival); err != nil || (got-want).Abs() > testbed.IntegrationStep {
			t.Errorf("request at %v: got %v, %v; want %v", arrival, got, err, want)
		}
	}
	wantDue(0, takes)
	wantDue(0, 2*takes)
	b.stall(time.Minute)
	wantDue(time.Second, b.stallEnd+takes)
	b.setFaults(0, 4)
	wantDue(time.Hour, time.Hour+4*takes)
	b.setFaults(1, 0)
	if _, err := b.queue.Enqueue(2 * time.Hour); err == nil {
		t.Error("a backend that refuses all requests accepted one")
	}
}
