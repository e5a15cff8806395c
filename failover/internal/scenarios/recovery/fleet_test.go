package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	sec = time.Second

	onset      = 8 * sec // of the fault, after healthy calls
	afterFault = 8 * sec // for how long calls go on
)

func TestMain(m *testing.M) { testenv.RunInVirtualTime(m) }

// An outage is one service, its callers and a fault of its server.
type outage struct {
	name     string
	grpc     bool
	retry    retry.Policy
	rate     float64 // calls per second of all replicas
	deadline time.Duration
	seed     uint64 // of the calls; 0 draws one

	capacity float64       // requests per second of the healthy server
	standby  float64       // the same for a second endpoint; 0 if there is none
	fault    testbed.State // the zero State holds requests, and serves them afterwards
	latency  time.Duration // if set, it replaces the fault: all responses take this long
	length   time.Duration
	cold     time.Duration // the latency that is added after the fault, under any load
}

// A result is what the calls from the onset on have met, in percent of them.
type result struct {
	failed  float64
	evicted float64 // calls that wait until the server is back, and fail with over a tenth of their time left
	delayed float64 // calls after the fault that take over a quarter of their deadline
	lateRPS float64 // requests per second in the second half of the fault
	peak    float64 // the most requests that the server has had at once, of those that came after the fault
}

// inCluster runs the outages as services of one cluster, because forming one takes longer than they do.
func inCluster(t *testing.T, size int, outages []outage) (results []result) {
	t.Helper()
	live.InFleet(t, size, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
		results = runAll(t, members, outages)
	})
	return results
}

// compare makes the same calls with and without gossip.
func compare(t *testing.T, size int, outages []outage) (cluster, separate []result) {
	t.Helper()
	live.InFleet(t, size, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
		for i := range outages {
			outages[i].seed = random.Uint64()
		}
		var running sync.WaitGroup
		running.Go(func() { cluster = runAll(t, members, outages) })
		running.Go(func() { separate = runAll(t, make([]*gossip.Cluster, size), outages) })
		running.Wait()
	})
	return cluster, separate
}

func runAll(t testing.TB, members []*gossip.Cluster, outages []outage) []result {
	results := make([]result, len(outages))
	var running sync.WaitGroup
	for i, o := range outages {
		running.Go(func() {
			results[i] = o.run(t, fmt.Sprint("service", i), members)
			t.Logf("%s, gossip %v: %+v", o.name, members[0] != nil, results[i])
		})
	}
	running.Wait()
	return results
}

func (o outage) run(t testing.TB, service string, members []*gossip.Cluster) result {
	start := time.Now()
	primary := &testbed.Queue{Capacity: o.capacity, StateAt: o.stateAt}
	standby := &testbed.Queue{Capacity: o.standby, StateAt: func(time.Duration) testbed.State { return testbed.State{Share: 1} }}
	primary.Begin(start)
	standby.Begin(start)
	var peak concurrency
	network := o.listen(t, map[string]testbed.Handler{"primary:80": peak.watch(start.Add(onset+o.length), o.slowed(primary)), "standby:80": standby.Handle})
	var clients []func(context.Context) error
	for _, member := range members {
		clients = append(clients, o.newClient(t, service, member, network))
	}

	back := onset + o.length
	times := testbed.Arrivals(cmp.Or(o.seed, random.Uint64()), 0, o.rate, back+afterFault)
	var failed, evicted, delayed atomic.Int32
	testbed.Drive(t.Context(), start, times, func(i int) {
		ctx, cancel := context.WithTimeout(context.Background(), o.deadline)
		defer cancel()
		// The arrival time is random, and the same with and without gossip.
		client := clients[int(times[i]%time.Duration(len(clients)))]
		err := client(ctx)
		ended := time.Since(start)
		if times[i] >= back && ended-times[i] > o.deadline/4 {
			delayed.Add(1)
		}
		if err == nil || times[i] < onset {
			return
		}
		failed.Add(1)
		if times[i] < back && ended > back+sec/2 && ended-times[i] < o.deadline*9/10 {
			evicted.Add(1)
		}
	})
	percent := 100 / float64(testbed.Count(times, onset, back+afterFault))
	return result{
		failed:  percent * float64(failed.Load()),
		evicted: percent * float64(evicted.Load()),
		delayed: percent * float64(delayed.Load()),
		lateRPS: float64(testbed.Count(primary.Arrived(), back-o.length/2, back)) / (o.length / 2).Seconds(),
		peak:    peak.highest(),
	}
}

// concurrency counts the requests that a handler has at once.
type concurrency struct {
	mu        sync.Mutex
	now, most float64
}

// watch returns a handler that counts the requests which arrive after a time.
func (c *concurrency) watch(from time.Time, handle testbed.Handler) testbed.Handler {
	return func(ctx context.Context, path string) error {
		if time.Now().After(from) {
			c.add(1)
			defer c.add(-1)
		}
		return handle(ctx, path)
	}
}

func (c *concurrency) add(n float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now += n
	c.most = max(c.most, c.now)
}

func (c *concurrency) highest() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.most
}

func (o outage) during(at time.Duration) bool { return at >= onset && at < onset+o.length }

func (o outage) stateAt(at time.Duration) testbed.State {
	if o.during(at) && o.latency == 0 {
		return o.fault
	}
	return testbed.State{Share: 1}
}

// slowed returns the handler of q, with the latency of the fault.
func (o outage) slowed(q *testbed.Queue) testbed.Handler {
	return func(ctx context.Context, path string) error {
		if o.during(q.Now()) {
			return errors.Join(q.Handle(ctx, path), testbed.Sleep(ctx, o.latency))
		}
		if q.Now() >= onset+o.length {
			return errors.Join(q.Handle(ctx, path), testbed.Sleep(ctx, o.cold))
		}
		return q.Handle(ctx, path)
	}
}

// A network has a listener in memory for each address.
type network map[string]*bufconn.Listener

func (n network) dial(ctx context.Context, addr string) (net.Conn, error) {
	return n[addr].DialContext(ctx)
}

func (o outage) listen(t testing.TB, handlers map[string]testbed.Handler) network {
	n := network{}
	for addr, handler := range handlers {
		n[addr] = bufconn.Listen(1 << 12)
		server := &testbed.Server{Handler: handler, GRPC: o.grpc, NoBody: true}
		server.Serve(n[addr])
		t.Cleanup(server.Close)
	}
	return n
}

// newClient returns the call of one replica. member is nil for a separate one.
func (o outage) newClient(t testing.TB, service string, member *gossip.Cluster, n network) func(context.Context) error {
	scheme := "http://"
	if o.grpc {
		scheme = "passthrough:///"
	}
	config := failover.Config{
		Cluster:   member,
		Endpoints: []failover.Endpoint{{URL: scheme + "primary:80"}},
		Retry:     o.retry,
		Logger:    slog.New(slog.DiscardHandler),
	}
	if o.standby > 0 {
		config.Endpoints = append(config.Endpoints, failover.Endpoint{URL: scheme + "standby:80", Priority: 1, Capacity: o.standby})
	}
	group, err := failover.New(service, config)
	if err != nil {
		return failing(t, err)
	}
	t.Cleanup(func() { _ = group.Close() })
	if o.grpc {
		conn, err := testbed.Dial(group, grpc.WithContextDialer(n.dial))
		if err != nil {
			return failing(t, err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return func(ctx context.Context) error { return testbed.Check(ctx, conn, "") }
	}
	base := &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return n.dial(ctx, addr) }}
	t.Cleanup(base.CloseIdleConnections)
	client := &http.Client{Transport: failoverhttp.NewTransport(group, base).Only("service")}
	return func(ctx context.Context) error { return testbed.Get(ctx, client, "http://service/") }
}

// failing reports an error of the setup, on a goroutine that may not end the test.
func failing(t testing.TB, err error) func(context.Context) error {
	t.Error(err)
	return func(context.Context) error { return err }
}
