package memory

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	callInterval   = 100 * time.Millisecond // between the calls of all replicas together
	callTimeout    = 2 * time.Second
	attemptTimeout = 500 * time.Millisecond
	podInterval    = 200 * time.Millisecond // between two replacements in a rollout
	rolloutPods    = 32                     // pods that are replaced in a round
	faultLength    = 4 * time.Second
	recoveryLength = 4 * time.Second
)

// logger formats every line, so that the code behind each one runs.
var logger = slog.New(slog.NewJSONHandler(io.Discard, &slog.HandlerOptions{Level: slog.LevelDebug}))

// A replica is a process that calls the service.
type replica struct {
	*testbed.Client
	member *gossip.Cluster // nil without a cluster
}

// A world is a service and its callers.
type world struct {
	t        testing.TB
	service  *service
	fleet    testbed.Fleet
	replicas []replica

	rounds, calls int
	pending       sync.WaitGroup
	incidents     atomic.Int64 // records that the replicas have made
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, service: startService(t)}
	t.Cleanup(func() {
		for _, r := range w.replicas {
			r.Close()
		}
		_ = w.fleet.Close()
	})
	return w
}

// addMember starts a replica in the cluster. It records its history, as it does for a console.
func (w *world) addMember() {
	member, err := w.fleet.Join(w.t.Context(), gossip.Config{
		Cluster: "shop",
		Logger:  logger,
		Hooks:   gossip.Hooks{Incident: func(gossip.Incident) { w.incidents.Add(1) }},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	diagnostics.Of(member).History("", time.Now())
	w.addReplica(member)
}

// addReplica starts a replica. member may be nil.
func (w *world) addReplica(member *gossip.Cluster) {
	// With keep-alives, net/http itself keeps an entry for each host whose last connection never
	// became idle, such as a pod that hung. That would hide a leak of the same size.
	transport := &http.Transport{DialContext: w.service.dial, DisableKeepAlives: true}
	client, err := testbed.NewClient(testbed.ClientConfig{
		Service:   "payments",
		Transport: transport,
		Group: &failover.Config{
			Endpoints:   w.service.endpoints(),
			Cluster:     member,
			Retry:       retry.Policy{AttemptTimeout: attemptTimeout},
			HealthCheck: failoverhttp.HealthCheck("/health"),
			Logger:      logger,
			Hooks:       failover.Hooks{Incident: func(failover.Incident) { w.incidents.Add(1) }},
		},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	w.replicas = append(w.replicas, replica{client, member})
}

// replaceNewestMember leaves the other members running, because a leak would end with its process.
// Every second member crashes, and the others leave.
func (w *world) replaceNewestMember() {
	last := len(w.replicas) - 1
	w.replicas[last].Close()
	w.replicas = w.replicas[:last]
	member := w.fleet.Remove(last)
	if w.rounds%2 == 0 {
		_ = testbed.Leave(member)
	} else {
		_ = member.Close()
	}
	w.addMember()
}

// round runs a rollout of the service and an incident.
func (w *world) round() {
	for range rolloutPods {
		w.replacePod()
		w.callFor(podInterval)
	}
	w.service.fault.Store(&faults[w.rounds%len(faults)])
	w.callFor(faultLength)
	w.service.fault.Store(nil)
	w.callFor(recoveryLength)
	w.pending.Wait()
	w.rounds++
}

func (w *world) replacePod() {
	w.service.replaced.Add(1)
	for _, r := range w.replicas {
		if err := r.Group.Update(w.service.endpoints()); err != nil {
			w.t.Fatal(err)
		}
	}
}

// callFor lets the replicas take turns to call. Every second call has an affinity key of its own.
func (w *world) callFor(d time.Duration) {
	for range d / callInterval {
		w.calls++
		r := w.replicas[w.calls%len(w.replicas)]
		ctx := context.Background()
		if w.calls%2 == 0 {
			ctx = failover.WithAffinity(ctx, strconv.Itoa(w.calls))
		}
		w.pending.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			_ = r.Call(ctx, "charge")
		})
		time.Sleep(callInterval)
	}
}
