package main

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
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

// drive makes a member's calls to a service at a rate per second, until ctx ends.
func (f *fleet) drive(ctx context.Context, m *member, service string, rate float64) {
	testbed.DriveAtRate(ctx, rate, func() { f.tally.record(ctx, m.clients[service].Call(ctx, "")) })
}
