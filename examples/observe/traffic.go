package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
)

// tally counts how calls end.
type tally struct {
	calls, failed, refused atomic.Int64
}

// record counts a call, unless it was interrupted by the end of the program.
func (t *tally) record(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	t.calls.Add(1)
	if open := (*breaker.OpenError)(nil); errors.As(err, &open) {
		t.refused.Add(1)
	} else if err != nil {
		t.failed.Add(1)
	}
}

// flush logs the counts since it was last called.
func (t *tally) flush(logf func(string, ...any)) {
	calls, failed, refused := t.calls.Swap(0), t.failed.Swap(0), t.refused.Swap(0)
	logf("  of %d calls %d failed, and a breaker or the cluster rejected another %d", calls, failed, refused)
}

// traffic starts the calls of all members to both services. The calls to payments from each
// zone are a share, settings.load, of the capacity of the backend there. The calls to search are
// the same share of its only backend, and are spread over all members.
func (f *fleet) traffic(ctx context.Context) {
	zoneSize := map[string]int{} // number of members by zone
	for _, m := range f.members {
		zoneSize[m.zone]++
	}
	for _, m := range f.members {
		f.work.Go(func() { f.drive(ctx, m, "payments", f.load*capacity/float64(zoneSize[m.zone])) })
		f.work.Go(func() { f.drive(ctx, m, "search", f.load*capacity/float64(len(f.members))) })
	}
}

// drive makes a member's calls to a service as a Poisson process with the given rate per second. It
// does not wait for earlier calls (an open loop: users do not wait for each other).
func (f *fleet) drive(ctx context.Context, m *member, service string, rate float64) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for due := time.Now(); ; {
		due = due.Add(time.Duration(rand.ExpFloat64() / rate * float64(time.Second)))
		select {
		case <-time.After(time.Until(due)):
		case <-ctx.Done():
			return
		}
		calls.Go(func() { f.tally.record(ctx, get(ctx, m.clients[service], service)) })
	}
}

func get(ctx context.Context, client *http.Client, service string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+service+"/", http.NoBody)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 4<<10))
	_ = resp.Body.Close()
	if resp.StatusCode >= 500 {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	return nil
}
