package scenarios

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// A fate describes how a program's calls end. Given the number i of an attempt and the time since
// the fault began, it returns the latency and whether the attempt fails. A latency of never means
// no response.
type fate struct {
	what    string
	timeout time.Duration
	meets   func(i int64, since time.Duration) (takes time.Duration, err error)
}

var (
	isWell    = fate{"is well", 5 * time.Second, func(int64, time.Duration) (time.Duration, error) { return 20 * time.Millisecond, nil }}
	takesLong = fate{"takes a second, for which it waits", 5 * time.Second, func(int64, time.Duration) (time.Duration, error) { return time.Second, nil }}
	isHasty   = fate{"waits for too short a time now and then", 200 * time.Millisecond, func(_ int64, since time.Duration) (time.Duration, error) {
		if since%(20*time.Second) < 10*time.Second {
			return 300 * time.Millisecond, nil
		}
		return 20 * time.Millisecond, nil
	}}
	hangs = fate{"hangs", time.Second, func(int64, time.Duration) (time.Duration, error) { return never, nil }}
	hung  = fate{"hangs for ten seconds", time.Second, func(_ int64, since time.Duration) (time.Duration, error) {
		if 0 < since && since < 10*time.Second {
			return never, nil
		}
		return 20 * time.Millisecond, nil
	}}
	fails = fate{"fails at once", time.Second, func(int64, time.Duration) (time.Duration, error) { return time.Millisecond, grouptest.ErrDown }}
	errs  = fate{"fails in one of three", time.Second, func(i int64, _ time.Duration) (time.Duration, error) {
		if i%3 == 0 {
			return 5 * time.Millisecond, grouptest.ErrDown
		}
		return 20 * time.Millisecond, nil
	}}
	loses = fate{"gets no answer to one of four", time.Second, func(i int64, _ time.Duration) (time.Duration, error) {
		if i%4 == 0 {
			return never, nil
		}
		return 20 * time.Millisecond, nil
	}}
)

// TestProgramsInOneCluster has two programs call the same service with different outcomes. Apart
// from random variation, neither does worse than in a cluster of its own.
func TestProgramsInOneCluster(t *testing.T) {
	nettest.SkipUnderRace(t)
	pairs := [][2]fate{
		{isWell, hangs}, {isWell, isHasty}, {isWell, fails}, {takesLong, isHasty}, {takesLong, hung},
		{errs, hangs}, {errs, fails}, {loses, hung}, {loses, errs}, {hung, isHasty},
	}
	if !testenv.Slow() {
		pairs = pairs[:1]
	}
	for _, pair := range pairs {
		for _, gap := range []time.Duration{40 * time.Millisecond, 600 * time.Millisecond} {
			t.Run(fmt.Sprintf("%s beside one that %s, a call every %v", pair[0].what, pair[1].what, gap), func(t *testing.T) {
				testenv.Sample(t, gap == 40*time.Millisecond)
				t.Parallel()
				var together, apart [2]float64
				virtualtime.Test(t, func(t *testing.T) { copy(together[:], answered(t, gap, pair[:]...)) })
				for i, f := range pair {
					virtualtime.Test(t, func(t *testing.T) { apart[i] = answered(t, gap, f)[0] })
				}
				t.Logf("%.3f in one cluster, %.3f in clusters of their own", together, apart)
				chance := .03
				if gap > 500*time.Millisecond { // the call that detects the recovery may come a second later
					chance = .1
				}
				for i := range pair {
					if together[i] < apart[i]-chance {
						t.Errorf("who %s: %.3f of the calls succeed in one cluster, %.3f in one of its own", pair[i].what, together[i], apart[i])
					}
				}
			})
		}
	}
}

// answered returns each program's success ratio from the start of the fault. All programs are in
// one cluster, with three replicas each, which make a call after each gap. With long gaps, replicas
// also rely on the evidence of the others.
func answered(t *testing.T, gap time.Duration, programs ...fate) (share []float64) {
	ctx := network.With(t.Context(), nettest.NewVirtual(1).Open)
	defer time.Sleep(time.Minute) // memberlist's goroutines end when they time out
	var members []*gossip.Cluster
	for i := range 3 * len(programs) {
		m, err := gossip.Join(ctx, gossip.Config{
			Cluster: "shop", Program: fmt.Sprint("program-", i/3), Bind: fmt.Sprintf("10.0.0.%d:7960", i+1), Seeds: []string{"10.0.0.1:7960"},
			AllowPlaintext: true, JoinTimeout: -1, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		members = append(members, m)
	}
	for _, m := range members {
		for m.Health().Members < len(members) {
			time.Sleep(time.Second)
		}
	}
	begins := time.Now().Add(10 * time.Second)
	var all sync.WaitGroup
	calls, ok := make([]atomic.Int64, len(programs)), make([]atomic.Int64, len(programs))
	for p, f := range programs {
		var attempts atomic.Int64
		for replica := range 3 {
			g, err := failover.New("payments", failover.Config{
				Endpoints: []failover.Endpoint{{Name: "a"}}, Retry: retry.Policy{AttemptTimeout: f.timeout}, Cluster: members[3*p+replica],
			})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			all.Go(func() {
				var under sync.WaitGroup
				defer under.Wait()
				for time.Since(begins) < 30*time.Second+300*gap {
					time.Sleep(gap)
					under.Go(func() {
						since := time.Since(begins)
						err := g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
							takes, err := 20*time.Millisecond, error(nil)
							if sent := time.Since(begins); sent > 0 { // the call may have waited
								takes, err = f.meets(attempts.Add(1), sent)
							}
							select {
							case <-ctx.Done():
								return ctx.Err()
							case <-time.After(takes):
								return err
							}
						})
						if since > 0 {
							calls[p].Add(1)
							if err == nil {
								ok[p].Add(1)
							}
						}
					})
				}
			})
		}
	}
	all.Wait()
	for p := range programs {
		share = append(share, float64(ok[p].Load())/float64(calls[p].Load()))
	}
	return share
}
