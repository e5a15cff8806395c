package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
)

// told counts the results of the calls of some members.
type told struct {
	mu       sync.Mutex
	ok, lost int
}

func (o *told) add(err error) {
	if errors.Is(err, context.Canceled) { // the test is over
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil {
		o.ok++
	} else {
		o.lost++
	}
}

// since returns a function that returns the success ratio of the calls that have ended since this
// call.
func (o *told) since() func() float64 {
	count := func() (ok, all int) {
		o.mu.Lock()
		defer o.mu.Unlock()
		return o.ok, o.ok + o.lost
	}
	ok, all := count()
	return func() float64 {
		okNow, allNow := count()
		return float64(okNow-ok) / float64(max(allNow-all, 1))
	}
}

var errUnavailable = errors.New("unavailable")

// awhile waits while a part of the scenario runs.
func awhile(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	<-timer.C
}

// meet waits until all members know each other and have received verdicts.
func meet(t testing.TB, clusters []*gossip.Cluster) {
	t.Helper()
	late := time.Now().Add(time.Minute)
	for _, c := range clusters {
		for c.Health().Members < len(clusters) || c.Health().Mode != gossip.ModeCoordinated {
			if awhile(50 * time.Millisecond); time.Now().After(late) {
				t.Fatalf("the members do not find each other: %+v", diagnostics.Of(c).Health())
			}
		}
	}
}

// calls makes calls at random times, at the given rate on average.
func calls(ctx context.Context, client *http.Client, rate float64, o *told) {
	var under sync.WaitGroup
	defer under.Wait()
	for range arrival.Poisson(ctx, random.ExpFloat64, rate, arrival.Forever) {
		under.Go(func() {
			o.add(get(ctx, client))
		})
	}
}

func get(ctx context.Context, client *http.Client) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://svc/", nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errUnavailable
	}
	return nil
}
