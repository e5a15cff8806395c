package failover_test

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestAwait calls a service that starts after a while.
func TestAwait(t *testing.T) {
	const forever = time.Hour
	errBusy := errors.New("busy")
	for _, tc := range []struct {
		name      string
		endpoints []string
		await     time.Duration
		deadline  time.Duration
		starts    time.Duration
		then      error // of the started service
		ok        bool
		atMost    time.Duration
	}{
		{"it starts in time", []string{"a"}, time.Minute, forever, 30 * time.Second, nil, true, 35 * time.Second},
		{"two endpoints", []string{"a", "b"}, time.Minute, forever, 30 * time.Second, nil, true, 35 * time.Second},
		{"it starts too late", []string{"a"}, 20 * time.Second, forever, forever, nil, false, 25 * time.Second},
		{"the caller gives up", []string{"a"}, time.Minute, 10 * time.Second, 30 * time.Second, nil, false, 10 * time.Second},
		{"it starts and fails", []string{"a"}, time.Minute, forever, 30 * time.Second, errBusy, false, 35 * time.Second},
		{"without Await", []string{"a"}, 0, forever, 30 * time.Second, nil, false, 5 * time.Second},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c := failover.Config{Await: tc.await, Queue: failover.QueueConfig{MaxWait: -1}, Budget: retry.BudgetConfig{Burst: -1, Ratio: -1}}
				for _, name := range tc.endpoints {
					c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: name})
				}
				g := grouptest.New(t, c)
				defer g.Close()
				ctx, cancel := context.WithTimeout(t.Context(), tc.deadline)
				defer cancel()
				began, asked, reached := time.Now(), 0, 0
				for range 2 { // the second call finds an open breaker if the first one has failed
					err := g.Do(ctx, func(context.Context, failover.Endpoint) error {
						asked++
						if time.Since(began) < tc.starts {
							return grouptest.ErrClosedPort
						}
						reached++
						return tc.then
					})
					if took := time.Since(began); (err == nil) != tc.ok || took > tc.atMost && reached > 0 || took > 2*tc.atMost {
						t.Errorf("after %v and %d attempts: %v", took, asked, err)
					}
					if !tc.ok && tc.then == nil && !errors.Is(err, syscall.ECONNREFUSED) && reached == 0 && asked < 3 {
						t.Errorf("the error does not say why: %v", err)
					}
				}
				if tc.await == 0 && asked > 2 || asked > 150 {
					t.Errorf("%d attempts", asked)
				}
			})
		})
	}
}

// TestAwaitIgnoresOtherRefusals checks that calls which a breaker refuses for other reasons wait
// only as long as without Await.
func TestAwaitIgnoresOtherRefusals(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Await: time.Minute})
		defer g.Close()
		began := time.Now()
		for range 50 {
			if err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return errors.New("broken") }); err == nil {
				t.Fatal("no error")
			}
		}
		if took := time.Since(began); took > 11*time.Second {
			t.Errorf("50 calls to a broken service took %v", took)
		}
	})
}
