package scenarios

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// seldomDay simulates three low-traffic replicas. Each makes 1.8 calls a second, so they follow the
// aggregators' verdicts.
type seldomDay struct {
	deadline time.Duration // 0: none
	serve    func(context.Context, request) error
	from, to time.Duration // only calls that begin in this interval count
}

// share returns the success ratio of the calls.
func (s seldomDay) share(t *testing.T, together bool) float64 {
	var ok, calls atomic.Int64
	virtualtime.Test(t, func(t *testing.T) {
		var fleet []*gossip.Cluster
		if together {
			fleet = fleetOfThree(t)
		}
		var replicas []*failover.Group
		for i := range 3 {
			cfg := failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}}
			if together {
				cfg.Cluster = fleet[i]
			}
			g, err := failover.New("payments", cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			replicas = append(replicas, g)
		}
		var all sync.WaitGroup
		start, r := time.Now(), rand.New(rand.NewPCG(1, 2))
		for at := range arrival.Poisson(t.Context(), r.ExpFloat64, 5.4, s.to) {
			luck, g := r.Float64(), replicas[r.IntN(3)]
			all.Go(func() {
				ctx := t.Context()
				if s.deadline > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, s.deadline)
					defer cancel()
				}
				err := g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
					return s.serve(ctx, request{at: time.Since(start), luck: luck})
				})
				if at >= s.from {
					if calls.Add(1); err == nil {
						ok.Add(1)
					}
				}
			})
		}
		all.Wait()
	})
	return float64(ok.Load()) / float64(calls.Load())
}

func (s seldomDay) notBehind(t *testing.T) {
	nettest.SkipUnderRace(t)
	t.Parallel()
	alone, cluster := s.share(t, false), s.share(t, true)
	if cluster < alone-.03 {
		t.Errorf("%.2f of the calls succeed alone, and %.2f in a cluster", alone, cluster)
	}
}

func between(least, most time.Duration) func(context.Context, request) error {
	return func(ctx context.Context, r request) error {
		return answerIn(ctx, least+time.Duration(r.luck*float64(most-least)), nil)
	}
}

// TestClusterLongResponses has a healthy endpoint whose responses take seconds at any load, and no
// AttemptTimeout.
func TestClusterLongResponses(t *testing.T) {
	t.Run("no deadline", seldomDay{from: time.Minute, to: 3 * time.Minute, serve: between(time.Second/2, 6*time.Second)}.notBehind)
	t.Run("a minute", seldomDay{deadline: time.Minute, from: time.Minute, to: 3 * time.Minute, serve: between(8*time.Second, 24*time.Second)}.notBehind)
}

// TestClusterFirstResponses has replicas that have just started, and a healthy endpoint whose first
// response takes 8 s.
func TestClusterFirstResponses(t *testing.T) {
	seldomDay{to: 30 * time.Second, serve: between(8*time.Second, 9*time.Second)}.notBehind(t)
}
