package fleetsize

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/pprof"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

const (
	service      = "payments"
	startPeriod  = 10 * time.Second       // over which the members start
	callInterval = 500 * time.Millisecond // mean, for each member
	callTimeout  = 3 * time.Second
	latency      = 10 * time.Millisecond // of the server
	pollInterval = 20 * time.Millisecond // the resolution of measured durations
	maxWait      = 10 * time.Minute      // allows for a few of memberlist's state exchanges
)

var discard = slog.New(slog.DiscardHandler)

// A fleet is the replicas of one program, and the server that they call.
type fleet struct {
	t        *testing.T
	replicas []*replica
	server   server
	calls    sync.WaitGroup
}

type replica struct {
	addr       string
	name       string // in the cluster
	member     *gossip.Cluster
	group      *failover.Group
	meter      nettest.Meter
	known      atomic.Int64 // live members, including this one
	aggregator bool
}

// newFleet returns a fleet that has not started. It ends with the test.
func newFleet(t *testing.T, size int) *fleet {
	f := &fleet{t: t}
	for i := range size {
		f.replicas = append(f.replicas, &replica{addr: fmt.Sprintf("10.0.%d.%d:7960", i/250, 1+i%250)})
	}
	t.Cleanup(f.close)
	return f
}

// start starts the members over startPeriod, and returns when each has joined a seed.
func (f *fleet) start() {
	virtual := nettest.NewVirtual(uint64(random.N(1 << 30)))
	var joins sync.WaitGroup
	for i, r := range f.replicas {
		time.Sleep(startPeriod / time.Duration(len(f.replicas)))
		joins.Go(func() {
			if err := r.join(f.t.Context(), virtual, seedsAmong(f.replicas[:i])); err != nil {
				f.t.Error(err)
			}
		})
	}
	joins.Wait()
	if f.t.Failed() {
		f.t.FailNow()
	}
}

func seedsAmong(replicas []*replica) (seeds []string) {
	for _, r := range replicas {
		seeds = append(seeds, r.addr)
	}
	random.Shuffle(len(seeds), func(a, b int) { seeds[a], seeds[b] = seeds[b], seeds[a] })
	const maxSeeds = 64 // of a gossip.Config
	return slices.Clone(seeds[:min(len(seeds), maxSeeds)])
}

// join starts the member and its group. The member's goroutines inherit its address as a profile
// label, except for those of memberlist, which package gossip labels with the member's name.
func (r *replica) join(ctx context.Context, virtual *nettest.Virtual, seeds []string) (err error) {
	config := gossip.Config{
		Cluster: "shop", Program: "checkout", Bind: r.addr, Seeds: seeds, Logger: discard,
		Keys:  [][]byte{[]byte("a key of thirty-two bytes, fixed")},
		Hooks: gossip.Hooks{MembersChanged: func(n int) { r.known.Store(int64(n)) }},
	}
	pprof.Do(network.With(ctx, r.meter.Over(virtual.Open)), pprof.Labels("replica", r.addr), func(ctx context.Context) {
		r.member, err = gossip.Join(ctx, config)
	})
	if err != nil {
		return err
	}
	r.name = r.member.Health().Name
	r.group, err = failover.New(service, failover.Config{
		Cluster: r.member, Endpoints: []failover.Endpoint{{URL: "http://payments"}}, Logger: discard,
	})
	return err
}

// markAggregators marks the replicas that the complete membership makes the service's aggregators.
func (f *fleet) markAggregators() {
	var names []string
	for _, r := range f.replicas {
		names = append(names, r.name)
	}
	for _, name := range quorum.Top(quorum.List(names), service) {
		f.replicas[slices.Index(names, name)].aggregator = true
	}
}

// startCalls makes each replica call the server until the test ends.
func (f *fleet) startCalls() {
	for _, r := range f.replicas {
		transport := failoverhttp.NewTransport(r.group, &f.server)
		f.calls.Go(func() {
			for f.t.Context().Err() == nil {
				time.Sleep(random.N(2 * callInterval))
				f.calls.Go(func() { f.call(transport) })
			}
		})
	}
}

func (f *fleet) call(transport http.RoundTripper) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://payments/", nil)
	if err != nil {
		f.t.Error(err)
		return
	}
	response, err := transport.RoundTrip(request)
	if err == nil {
		response.Body.Close()
	} else if !f.server.failing.Load() {
		f.t.Errorf("a call to the healthy server failed: %v", err)
	}
}

// await waits until each replica has met a condition once.
func (f *fleet) await(what string, met func(*replica) bool) {
	began := time.Now()
	waiting := slices.DeleteFunc(slices.Clone(f.replicas), met)
	for len(waiting) > 0 {
		if time.Since(began) > maxWait {
			f.t.Fatalf("after %v, %d of %d members still lack %s", maxWait, len(waiting), len(f.replicas), what)
		}
		time.Sleep(pollInterval)
		waiting = slices.DeleteFunc(waiting, met)
	}
}

// awaitQuiet waits until the gossip about the members' starts has ended.
func (f *fleet) awaitQuiet() {
	const maxIdleRate = 4 // packets a second from a member; memberlist's probes need 2, and gossip 40
	began := time.Now()
	for {
		before := f.packetsSent()
		time.Sleep(time.Second)
		if f.packetsSent()-before <= uint64(maxIdleRate*len(f.replicas)) {
			return
		}
		if time.Since(began) > maxWait {
			f.t.Fatalf("%d idle members still gossip after %v", len(f.replicas), maxWait)
		}
	}
}

func (f *fleet) packetsSent() (total uint64) {
	for _, r := range f.replicas {
		total += r.meter.Sent().Packets
	}
	return total
}

// close closes all members at once, so that none has to notice that the others are gone.
func (f *fleet) close() {
	f.calls.Wait()
	var closing sync.WaitGroup
	for _, r := range f.replicas {
		closing.Go(func() {
			if r.group != nil {
				r.group.Close()
			}
			if err := r.member.Close(); err != nil {
				f.t.Error(err)
			}
		})
	}
	closing.Wait()
	time.Sleep(5 * time.Minute) // A bubble cannot end before its timers have run out.
}

// A server has unlimited capacity, and counts its requests.
type server struct {
	failing  atomic.Bool
	requests atomic.Int64
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests.Add(1)
	status := http.StatusOK
	if s.failing.Load() {
		status = http.StatusServiceUnavailable
	}
	time.Sleep(latency)
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}
