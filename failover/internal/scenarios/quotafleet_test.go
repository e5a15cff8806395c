package scenarios

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// customer is a service whose replicas share the quota of one account at an API provider. Users
// want twice as many calls.
type customer struct {
	*testing.T
	net      *nettest.Virtual
	limit    quota.Limit // that the replicas state
	accepts  func() bool
	wanted   float64 // calls a second, of each replica
	replicas []customerReplica
	started  int

	mu            sync.Mutex
	sent, refused int
}

type customerReplica struct {
	addr string
	stop func()
}

// RoundTrip simulates the API provider.
func (c *customer) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(50 * time.Millisecond)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent++
	status := http.StatusOK
	if !c.accepts() {
		c.refused++
		status = http.StatusTooManyRequests
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}

// start starts a replica, which calls the API provider through a Group.
func (c *customer) start() {
	c.started++
	addr := fmt.Sprintf("10.0.0.%d:7960", c.started)
	seeds := []string{addr}
	for _, r := range c.replicas {
		seeds = append(seeds, r.addr)
	}
	ctx, cancel := context.WithCancel(network.With(c.Context(), c.net.Open))
	m, err := gossip.Join(ctx, gossip.Config{Cluster: "shop", Bind: addr, Seeds: seeds, AllowPlaintext: true, JoinTimeout: -1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		c.Fatal(err)
	}
	requests, err := quota.New("vendor", quota.Config{Cluster: m, Limit: c.limit})
	if err != nil {
		c.Fatal(err)
	}
	g, err := failover.New("vendor", failover.Config{Endpoints: []failover.Endpoint{{URL: "http://vendor"}}, Cluster: m, Quotas: []*quota.Limiter{requests}})
	if err != nil {
		c.Fatal(err)
	}
	client := &http.Client{Transport: failoverhttp.NewTransport(g, c), Timeout: 2 * time.Second}
	random := rand.New(rand.NewPCG(1, uint64(c.started)))
	var calls sync.WaitGroup
	calls.Go(func() {
		for range arrival.Poisson(ctx, random.ExpFloat64, c.wanted, arrival.Forever) {
			calls.Go(func() {
				if resp, err := client.Get("http://vendor/"); err == nil {
					resp.Body.Close()
				}
			})
		}
	})
	c.replicas = append(c.replicas, customerReplica{addr, func() {
		cancel()
		calls.Wait()
		_ = m.Leave(c.Context())
		_ = m.Close()
		_ = g.Close()
	}})
}

func (c *customer) minute() { time.Sleep(time.Minute) }

// rolling replaces all replicas, one after the other.
func (c *customer) rolling() {
	for range len(c.replicas) {
		c.start()
		time.Sleep(time.Second)
		c.replicas[0].stop()
		c.replicas = c.replicas[1:]
		time.Sleep(2 * time.Second)
	}
}

// cut partitions the network for a minute.
func (c *customer) cut() {
	var off []string
	for _, r := range c.replicas[:len(c.replicas)/2] {
		off = append(off, r.addr)
	}
	c.net.Split(off...)
	time.Sleep(time.Minute)
	c.net.Split()
	time.Sleep(time.Minute)
}

// TestReplicasShareQuota counts the rejections of an API provider that allows 100 calls a second.
func TestReplicasShareQuota(t *testing.T) {
	nettest.SkipUnderRace(t)
	many := 10
	if testenv.Slow() {
		many = 50
	}
	second, minute := quota.Limit{Count: 100, Per: time.Second}, quota.Limit{Count: 6000, Per: time.Minute}
	bucket := func() func() bool { return rate.NewLimiter(100, 100).Allow }
	for _, tc := range []struct {
		name     string
		replicas int
		limit    quota.Limit
		vendor   func() (accepts func() bool)
		happens  func(*customer)
		most     float64 // maximum share of the calls that is refused
	}{
		{"a minute's limit held by a bucket", 2, minute, bucket, (*customer).minute, .01},
		{"a minute's limit held by the second", 2, minute, eachSecond, (*customer).minute, .05},
		{"a rolling restart", 3, second, bucket, (*customer).rolling, .01},
		{"a rolling restart of many", many, second, bucket, (*customer).rolling, .01},
		{"a cut network", 3, second, bucket, (*customer).cut, .01},
		{"a cut network of many", many, second, bucket, (*customer).cut, .01},
	} {
		t.Run(tc.name, func(t *testing.T) {
			testenv.Sample(t, tc.replicas < many && tc.name != "a minute's limit held by a bucket" && tc.name != "a cut network")
			t.Parallel()
			virtualtime.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // memberlist's goroutines end when they time out
				c := &customer{T: t, net: nettest.NewVirtual(1), limit: tc.limit, accepts: tc.vendor(), wanted: 200 / float64(tc.replicas)}
				for range tc.replicas {
					c.start()
				}
				time.Sleep(25 * time.Second) // members that have just joined would count as replacements of those that are cut off
				c.mu.Lock()
				c.sent, c.refused = 0, 0
				c.mu.Unlock()
				began := time.Now()
				tc.happens(c)
				least := 90 * time.Since(began).Seconds()
				var all sync.WaitGroup
				for _, r := range c.replicas {
					all.Go(r.stop)
				}
				all.Wait()
				if t.Logf("%d of %d calls were refused", c.refused, c.sent); float64(c.refused) > tc.most*float64(c.sent) || float64(c.sent-c.refused) < least {
					t.Errorf("want at most %v of them, and %.0f accepted", tc.most, least)
				}
			})
		})
	}
}

// eachSecond returns an API provider that accepts 100 calls in each second of the clock.
func eachSecond() func() bool {
	second, used := int64(0), 0
	return func() bool {
		if now := time.Now().Unix(); now != second {
			second, used = now, 0
		}
		used++
		return used <= 100
	}
}
