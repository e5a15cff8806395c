package scenarios

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

func TestNoCallReturnsToAnEndpointBeforeMinDelay(t *testing.T) {
	for _, p := range []retry.Policy{{}, {MaxAttempts: 8}, {MaxDelay: time.Second}, {BaseDelay: -1}} {
		for endpoints := 1; endpoints <= 2; endpoints++ {
			p.MinDelay = time.Second
			inBubble(t, func(t *testing.T) {
				g, err := failover.New("svc", failover.Config{Retry: p, Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b"}}[:endpoints]})
				if err != nil {
					t.Fatal(err)
				}
				defer g.Close()
				start := time.Now()
				var all sync.WaitGroup
				steadily(&all, 5*time.Second, func() {
					last := map[string]time.Time{}
					err := doWithin(t.Context(), g, 10*time.Second, func(_ context.Context, e failover.Endpoint) error {
						if gap := time.Since(last[e.Name]); gap < p.MinDelay {
							t.Errorf("%v: a call has returned to %s after %v", p, e.Name, gap)
						}
						last[e.Name] = time.Now()
						if time.Since(start) < 2*time.Second {
							return io.ErrUnexpectedEOF
						}
						return nil
					})
					if err != nil {
						t.Errorf("%v: %v", p, err)
					}
				})
				all.Wait()
			})
		}
	}
}

func TestFixedDelay(t *testing.T) {
	for _, keepTrying := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5500*time.Millisecond)
			defer cancel()
			var at []float64
			start := time.Now()
			retry.Do(ctx, retry.Policy{MinDelay: time.Second, MaxDelay: time.Second, KeepTrying: keepTrying}, func(context.Context) error {
				at = append(at, time.Since(start).Seconds())
				return io.EOF
			})
			if want := map[bool]string{false: "[0 1 2]", true: "[0 1 2 3 4 5]"}[keepTrying]; fmt.Sprint(at) != want {
				t.Errorf("attempts at %v s, want %s", at, want)
			}
		})
	}
}
