package fleetchange

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestMain(m *testing.M) { testenv.RunCPUBound(m) }

const service = "service"

var (
	discard     = slog.New(slog.DiscardHandler)
	operatorKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
)

type layout string

const (
	cluster  layout = "cluster"
	separate layout = "separate"
)

// A fleet is the replicas of one program, and the servers that they call.
type fleet struct {
	t        *testing.T
	seed     uint64
	network  *gossipNetwork // nil for separate replicas
	servers  map[string]*server
	config   failover.Config
	deadline time.Duration // of each call
	failFast bool          // calls have a fallback, and do not wait
	began    time.Time
	running  sync.WaitGroup

	mu      sync.Mutex
	live    []*replica // started and not stopped
	started int
}

type replica struct {
	member    *gossip.Cluster // nil for a separate replica
	group     *failover.Group
	transport http.RoundTripper
	addr      string
}

// inFleet runs a script in virtual time, and waits for all that the script has started.
func inFleet(t *testing.T, seed uint64, l layout, script func(*fleet)) {
	t.Run(fmt.Sprint(seed, " ", l), func(t *testing.T) { // The name seeds the library's random numbers.
		virtualtime.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // for timers to run out
			f := &fleet{t: t, seed: seed, servers: map[string]*server{}, deadline: 3 * time.Second, began: time.Now()}
			f.config.Logger = discard
			if l == cluster {
				f.network = &gossipNetwork{Virtual: nettest.NewVirtual(seed)}
			}
			script(f)
			f.running.Wait()
		})
	})
}

func (f *fleet) now() time.Duration { return time.Since(f.began) }

// at runs an action in the background at a time.
func (f *fleet) at(when time.Duration, action func()) {
	f.running.Go(func() {
		time.Sleep(when - f.now())
		action()
	})
}

// serve adds an endpoint, whose server handles capacity requests per second.
func (f *fleet) serve(host string, capacity float64, latency time.Duration, faults ...fault) *server {
	f.config.Endpoints = append(f.config.Endpoints, failover.Endpoint{URL: "http://" + host})
	f.servers[host] = newServer(f.seed, capacity, latency, faults)
	return f.servers[host]
}

// start starts a replica. It panics on an error, because it also runs outside the test's goroutine.
func (f *fleet) start(faults routeFaults) *replica {
	r := &replica{addr: f.nextAddress()}
	config := f.config
	if f.network != nil {
		r.member = f.join(r.addr)
		config.Cluster = r.member
	}
	group, err := failover.New(service, config)
	if err != nil {
		panic(err)
	}
	f.t.Cleanup(func() { _ = group.Close() })
	r.group = group
	r.transport = failoverhttp.NewTransport(group, routes{f, faults})

	f.mu.Lock()
	defer f.mu.Unlock()
	f.live = append(f.live, r)
	return r
}

func (f *fleet) nextAddress() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.started++
	return fmt.Sprint("127.0.0.1:", 40000+f.started)
}

// join starts a member. Its seeds are the live replicas, as a DNS name would list them.
func (f *fleet) join(addr string) *gossip.Cluster {
	f.mu.Lock()
	seeds := addresses(f.live)
	f.mu.Unlock()
	member, err := gossip.Join(network.With(f.t.Context(), f.network.open), gossip.Config{
		Cluster: "fleet", Program: "app", Bind: addr, Seeds: seeds, AllowPlaintext: true, Logger: discard,
		Operators: []ed25519.PublicKey{operatorKey.Public().(ed25519.PublicKey)},
	})
	if err != nil {
		panic(err)
	}
	f.t.Cleanup(func() { _ = member.Close() })
	return member
}

// place places an override on the service for a minute.
func (f *fleet) place(kind inspect.OverrideKind) {
	signed, err := gossip.SignOverride(operatorKey, "fleet", gossip.Override{
		Kind: kind, Service: service, Author: "test", Reason: "test", Issued: time.Now(), Expires: time.Now().Add(time.Minute),
	})
	if err != nil {
		f.t.Fatal(err)
	}
	if _, err := f.live[0].member.PlaceOverride(signed); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) startHealthy(n int) (replicas []*replica) {
	for range n {
		replicas = append(replicas, f.start(nil))
	}
	return replicas
}

// begin waits until the members know each other, and sets the fleet's clock to zero.
func (f *fleet) begin() {
	for _, r := range f.live {
		for r.member != nil && len(r.member.Members()) < len(f.live) {
			time.Sleep(100 * time.Millisecond)
		}
	}
	f.began = time.Now()
}

// crash ends a replica's membership without notice. Its calls go on, so that a crash costs no calls
// in either layout.
func (f *fleet) crash(r *replica) {
	f.unlist(r)
	if r.member != nil {
		_ = r.member.Close()
	}
}

// leave is like crash, but tells the other members.
func (f *fleet) leave(r *replica) {
	f.unlist(r)
	if r.member == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	_ = r.member.Leave(ctx)
	_ = r.member.Close()
}

func (f *fleet) unlist(r *replica) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.live = without(f.live, r)
}

// aggregators returns the service's aggregators among the replicas. Without a cluster it returns any three.
func aggregators(replicas []*replica) (chosen []*replica) {
	var names []string
	for _, r := range replicas {
		names = append(names, r.name())
	}
	for _, name := range quorum.Top(quorum.List(names), service) {
		chosen = append(chosen, replicas[slices.Index(names, name)])
	}
	return chosen
}

func (r *replica) name() string {
	if r.member == nil {
		return r.addr
	}
	return r.member.Health().Name
}

func addresses(replicas []*replica) (all []string) {
	for _, r := range replicas {
		all = append(all, r.addr)
	}
	return all
}

func without(replicas []*replica, r *replica) []*replica {
	return slices.DeleteFunc(replicas, func(other *replica) bool { return other == r })
}
