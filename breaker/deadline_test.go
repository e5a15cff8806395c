package breaker_test

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// ask makes a call with a deadline to an endpoint that responds with the latency takes. It returns
// the error, and whether the breaker refused the call.
func ask(t *testing.T, b *breaker.Breaker, deadline, takes time.Duration) (refused bool, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	refused = true
	err = b.Do(ctx, func(ctx context.Context) error {
		refused = false
		select {
		case <-time.After(takes):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return refused, err
}

const (
	usual = 60 * time.Millisecond
	never = time.Hour
)

// TestShortDeadlinesAreNeutral checks that calls whose deadline is shorter than the usual latency
// are neutral, so that calls with longer deadlines are not refused.
func TestShortDeadlinesAreNeutral(t *testing.T) {
	for name, thr := range map[string]time.Duration{
		"alone":                             0,
		"in a cluster":                      usual + usual/10,
		"in a cluster that knows no better": 25 * time.Millisecond, // a threshold below the usual latency
	} {
		virtualtime.Test(t, func(t *testing.T) {
			c := breaker.Config{}
			if thr > 0 {
				cl := newCluster()
				cl.endpoint().Publish(model.Advice{AdmitRatio: model.AdmitAll, SlowFrom: thr})
				c = in(cl)
			}
			b := breaker.New("a", c)
			for i := range 500 {
				if refused, err := ask(t, b, 10*time.Second, usual); err != nil {
					t.Fatalf("%s: patient call %d: refused %v, %v", name, i, refused, err)
				}
				for range 4 {
					_, _ = ask(t, b, usual, usual+time.Millisecond)
				}
			}
		})
	}
}

// TestDeadlinesDetectUnresponsiveEndpoint checks that an unresponsive endpoint opens the breaker
// even if callers set only deadlines: soon if these exceed the usual latency, and later if not.
func TestDeadlinesDetectUnresponsiveEndpoint(t *testing.T) {
	const strictRow = 4 // so that the breaker opens before the concurrency limit begins
	for name, tc := range map[string]struct {
		deadline time.Duration
		thr      time.Duration // the cluster's latency threshold; 0: standalone
		warm     bool          // the endpoint has responded before
		most     int           // maximum number of calls until the breaker opens
	}{
		"patient":              {usual * 5, 0, true, strictRow},
		"from the start":       {usual * 5, 0, false, strictRow},
		"hardly patient":       {usual + usual/2, 0, true, 20 + strictRow},
		"patient in a cluster": {usual * 5, 2 * usual, true, 6}, // when the limiter begins to space out probes

		"impatient in a cluster": {usual + usual/2, 2 * usual, true, 20 + 6},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c := breaker.Config{ConsecutiveFailures: strictRow}
				if tc.thr > 0 {
					cl := newCluster()
					cl.endpoint().Publish(model.Advice{AdmitRatio: model.AdmitAll, SlowFrom: tc.thr})
					c = in(cl)
				}
				b := breaker.New("a", c)
				if tc.warm {
					_, _ = ask(t, b, tc.deadline, usual)
				}
				time.Sleep(10 * time.Second) // the success has left the rolling window
				n := 0
				for ; b.State() == breaker.Closed && n < 100; n++ {
					_, _ = ask(t, b, tc.deadline, never)
				}
				if n != tc.most {
					t.Errorf("it took %d calls to be %v, want %d", n, b.State(), tc.most)
				}
			})
		})
	}
}

// TestImpossibleDeadlinesAreNeutral checks that deadlines too short for any response are never
// evidence, however many are missed.
func TestImpossibleDeadlinesAreNeutral(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("a", breaker.Config{})
		for range 1000 {
			if refused, _ := ask(t, b, time.Millisecond, usual); refused {
				t.Fatal("refused")
			}
		}
	})
}

// TestLongPolls checks that long polls that end without an event do not open the breaker, and do
// not block other probes.
func TestLongPolls(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("a", breaker.Config{})
		poll := func() {
			ctx, cancel := context.WithTimeout(breaker.WithLongPoll(t.Context()), 30*time.Second)
			defer cancel()
			_ = b.Do(ctx, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		}
		for range 100 {
			poll()
		}
		if b.State() != breaker.Closed {
			t.Fatalf("polls without news left it %v", b.State())
		}
		times(row, b, errDown)
		time.Sleep(11*time.Second + 1)
		done := make(chan struct{})
		go func() { defer close(done); poll() }()
		time.Sleep(time.Second + 1)
		if got := times(5, b, nil); got != 5 || b.State() != breaker.Closed {
			t.Errorf("%d of 5 calls ran beside a poll that is the probe, then %v", got, b.State())
		}
		<-done
		if b.State() != breaker.Closed {
			t.Errorf("the end of the poll made it %v", b.State())
		}
	})
}
