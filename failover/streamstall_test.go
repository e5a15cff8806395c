package failover_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const stallTimeout = 3 * time.Second

// pacedStream describes a stream and its consumer.
type pacedStream struct {
	first, gap time.Duration // the waits for the first part, and for each later one
	consuming  time.Duration // of each part
	timeout    time.Duration
	hidesError bool // the client takes a cancellation for the end of the stream
}

// read delivers three parts.
func (p pacedStream) read(ctx context.Context, responded func(context.Context) error) error {
	for _, wait := range []time.Duration{p.first, p.gap, p.gap} {
		err := retry.UnlessStalled(ctx, p.timeout, func() error { return pause(ctx, wait) })
		if err != nil && p.hidesError {
			return nil
		}
		if err != nil {
			return err
		}
		if err := responded(ctx); err != nil {
			return err
		}
		time.Sleep(p.consuming)
	}
	return nil
}

func TestUnlessStalled(t *testing.T) {
	const s, long = time.Second, 2 * stallTimeout
	policies := map[string]retry.Policy{
		"no timeout":        {},
		"an AttemptTimeout": {AttemptTimeout: long + s},
		"a hedge":           {Hedge: &retry.Hedge{Delay: long + s}},
	}
	for name, tc := range map[string]struct {
		stream pacedStream
		took   time.Duration
		err    error
	}{
		"each wait has the whole timeout":    {pacedStream{gap: 2 * s, timeout: stallTimeout}, 4 * s, nil},
		"a slow consumer is no stall":        {pacedStream{consuming: long, timeout: stallTimeout}, 3 * long, nil},
		"the first part may take longer":     {pacedStream{first: long, timeout: stallTimeout}, long, nil},
		"zero means no limit":                {pacedStream{gap: long}, 2 * long, nil},
		"a stall ends the call":              {pacedStream{gap: time.Hour, timeout: stallTimeout}, stallTimeout, retry.ErrStalled},
		"also after the AttemptTimeout":      {pacedStream{first: long, gap: time.Hour, timeout: stallTimeout}, long + stallTimeout, retry.ErrStalled},
		"also if the client hides the error": {pacedStream{gap: time.Hour, timeout: stallTimeout, hidesError: true}, stallTimeout, retry.ErrStalled},
		"the caller's deadline is no stall":  {pacedStream{gap: time.Hour, timeout: 2 * time.Minute}, time.Minute, context.DeadlineExceeded},
	} {
		for with, policy := range policies {
			t.Run(name+" with "+with, func(t *testing.T) {
				forEachStreamer(t, policy, func(t *testing.T, call streamer) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					ctx, responded := retry.WithStream(ctx)
					began := time.Now()
					var attempts atomic.Int32
					err := call(ctx, func(ctx context.Context, _ string) error {
						attempts.Add(1)
						return tc.stream.read(ctx, responded)
					})
					if took := time.Since(began); !errors.Is(err, tc.err) || took != tc.took || attempts.Load() != 1 {
						t.Errorf("%d attempts took %v: %v; want 1, %v and %v", attempts.Load(), took, err, tc.took, tc.err)
					}
					if errors.Is(err, retry.ErrStalled) != errors.Is(tc.err, retry.ErrStalled) || errors.Is(err, context.Canceled) {
						t.Errorf("the error has the wrong cause: %v", err)
					}
				})
			})
		}
	}
}

func TestUnlessStalledOutsideAStream(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		err := retry.Do(t.Context(), retry.Policy{}, func(ctx context.Context) error {
			return retry.UnlessStalled(ctx, stallTimeout, func() error { return pause(ctx, time.Minute) })
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestStalledStreamsCountForTheirEndpoint(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		call := inGroup(withStandby(t, retry.Policy{AttemptTimeout: streamTimeout}))
		gaps := map[string]time.Duration{"primary": time.Hour, "standby": time.Second}
		var stalled atomic.Int32
		var all sync.WaitGroup
		for range 200 {
			all.Go(func() {
				ctx, responded := retry.WithStream(t.Context())
				err := call(ctx, func(ctx context.Context, endpoint string) error {
					return pacedStream{first: firstPartAfter, gap: gaps[endpoint], timeout: stallTimeout}.read(ctx, responded)
				})
				if errors.Is(err, retry.ErrStalled) {
					stalled.Add(1)
				} else if err != nil {
					t.Error(err)
				}
			})
			time.Sleep(500 * time.Millisecond)
		}
		all.Wait()
		t.Logf("%d of 200 calls stalled", stalled.Load())
		if n := stalled.Load(); n < 7 || n > 25 {
			t.Errorf("%d of 200 calls stalled; want those before the breaker opens, and its probes", n)
		}
	})
}
