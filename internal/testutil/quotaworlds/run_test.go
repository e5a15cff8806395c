package quotaworlds

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

// result counts the calls of a run.
type result struct {
	calls, failed         int
	lateCalls, lateFailed int // from a minute after the fault
	requests, rejected    int // after the warm-up
}

// served returns how many requests the provider has accepted after the warm-up.
func (r *result) served() int { return r.requests - r.rejected }

// replica is one process.
type replica struct {
	cluster *gossip.Cluster // nil for a single process
	limiter *quota.Limiter
}

// fleet has the current replicas of a world.
type fleet struct {
	*world
	replicas []atomic.Pointer[replica]
}

func newFleet(t testing.TB, w *world) *fleet {
	f := &fleet{w, make([]atomic.Pointer[replica], w.members)}
	clusters := []*gossip.Cluster{nil}
	if w.members > 1 {
		clusters = live.Form(t, w.members, gossip.Config{Cluster: "shop"})
		time.Sleep(10 * time.Second)
	}
	for i, c := range clusters {
		f.start(t, i, c)
	}
	return f
}

// start starts replica i.
func (f *fleet) start(t testing.TB, i int, cluster *gossip.Cluster) {
	c := quota.Config{Cluster: cluster}
	if f.stated {
		c.Limit = f.limit
	}
	l, err := quota.New("api", c)
	if err != nil {
		t.Error(err)
		return
	}
	t.Cleanup(l.Close)
	f.replicas[i].Store(&replica{cluster, l})
}

// restart replaces up to three replicas, one after the other. Each drains its calls before it leaves.
func (f *fleet) restart(t testing.TB) {
	var old []*replica
	n := min(f.members, 3)
	for i := range n {
		r := f.replicas[i].Load()
		old = append(old, r)
		var cluster *gossip.Cluster
		if r.cluster != nil {
			cluster = live.Join(t, 1, gossip.Config{Cluster: "shop", Seeds: []string{r.cluster.Addr()}})[0]
		}
		f.start(t, i, cluster)
		time.Sleep((faultTime - deadline) / time.Duration(n))
	}
	time.Sleep(deadline)
	for _, r := range old {
		r.limiter.Close()
		if r.cluster == nil {
			continue
		}
		if err := r.cluster.Leave(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// run makes the calls of a world, with limiters or without.
func (w *world) run(t *testing.T, limited bool) (r result) {
	nettest.InVirtualTime(t, func(t testing.TB) {
		var f *fleet
		var running sync.WaitGroup
		if limited {
			f = newFleet(t, w)
		}
		if limited && w.fault == restart {
			running.Go(func() {
				time.Sleep(w.faultBegins())
				f.restart(t)
			})
		}
		p := &provider{world: w, began: time.Now()}
		arrivals := w.arrivals()
		failed := make([]bool, len(arrivals))
		for i, a := range arrivals {
			time.Sleep(a.at - time.Since(p.began))
			var limiter *quota.Limiter
			if limited {
				limiter = f.replicas[a.member].Load().limiter
			}
			running.Go(func() { failed[i] = !p.call(limiter) })
		}
		running.Wait()
		late := slices.IndexFunc(arrivals, func(a arrival) bool { return a.at >= w.faultBegins()+faultTime+time.Minute })
		if late < 0 {
			late = len(arrivals)
		}
		r = result{
			calls: len(failed), failed: countTrue(failed),
			lateCalls: len(failed) - late, lateFailed: countTrue(failed[late:]),
			requests: p.requests, rejected: p.rejected,
		}
	})
	return r
}

// call makes one call, and reports whether it has succeeded. limiter may be nil.
func (p *provider) call(limiter *quota.Limiter) bool {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	var transport http.RoundTripper = p
	if limiter != nil {
		ctx, _ = limiter.Expect(ctx, p.cost)
		transport = quotahttp.NewTransport(p, func(*http.Request) []*quota.Limiter { return []*quota.Limiter{limiter} })
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://provider.test", http.NoBody)
	if err != nil {
		return false
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return false
	}
	return resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
}

func countTrue(all []bool) (n int) {
	for _, b := range all {
		if b {
			n++
		}
	}
	return n
}
