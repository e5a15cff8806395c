package failover_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// pool has idle connections to a database that is replaced without closing them, so a call on an
// old connection times out.
type pool struct {
	mu   sync.Mutex
	idle []bool // whether each leads to the new server
}

func (p *pool) query(ctx context.Context, replaced bool) error {
	p.mu.Lock()
	reaches := replaced
	if last := len(p.idle) - 1; last >= 0 {
		reaches, p.idle = p.idle[last], p.idle[:last]
	}
	p.mu.Unlock()
	if reaches != replaced {
		<-ctx.Done()
		return ctx.Err()
	}
	time.Sleep(5 * time.Millisecond)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, reaches)
	return nil
}

// TestRenew checks that a program which closes its idle connections when Renew says so loses hardly
// any calls when its database is replaced, and that Renew is not set otherwise.
func TestRenew(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g, err := failover.New("db", failover.Config{Endpoints: []failover.Endpoint{{Name: "db"}}, Retry: retry.Policy{AttemptTimeout: time.Second}})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		p := pool{idle: make([]bool, 200)}
		var replaced atomic.Bool
		var failed, renewed atomic.Int64
		var calls sync.WaitGroup
		for i := range 1200 { // 20 a second
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				defer cancel()
				if g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
					if breaker.Renew(ctx) {
						renewed.Add(1)
						p.mu.Lock()
						p.idle = nil
						p.mu.Unlock()
					}
					return p.query(ctx, replaced.Load())
				}) != nil {
					failed.Add(1)
				}
			})
			time.Sleep(50 * time.Millisecond)
			if i == 600 {
				if renewed.Load() > 0 {
					t.Error("told to renew connections while all is well")
				}
				replaced.Store(true)
			}
		}
		calls.Wait()
		if f, r := failed.Load(), renewed.Load(); f > 20 || r == 0 || r > 3 {
			t.Errorf("%d calls failed, and the connections were renewed %d times", f, r)
		}
	})
}
