// Package strategy implements the client strategies that the incident benchmark compares. Each
// library is configured as its authors intend, and uses real sockets.
package strategy

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Every call ends after Deadline. The other parameters are common to the other libraries, and apply
// to Murmuration as its Configuration says.
const (
	AttemptTimeout = time.Second
	MaxAttempts    = 4
	PodAttempts    = 3 // replaces MaxAttempts in scenarios with pods
	Deadline       = 6 * time.Second
	baseDelay      = 100 * time.Millisecond
	maxDelay       = 2 * time.Second
	openFor        = 5 * time.Second  // open period of the other libraries' breakers
	breakerWindow  = 10 * time.Second // rolling window of these breakers
	minCalls       = 10               // minimum calls in the rolling window for a breaker to open
)

// Endpoint is a zone's server or a pod, as a member reaches it.
type Endpoint struct {
	Name, URL, Addr string
	Capacity        float64
}

// Env is the environment of one member.
type Env struct {
	Endpoints []Endpoint
	Preferred int            // index of the endpoint in its own zone
	GRPC      bool           // gRPC rather than HTTP
	Fleet     *testbed.Fleet // the cluster that a gossiping client joins
	Zoned     bool
	Pods      bool // the endpoints are equivalent, and a call may start at any

	configuration Configuration // of Murmuration
	alone         bool          // without a cluster
}

// attempts returns the maximum number of attempts of a call.
func (e *Env) attempts() int {
	if e.Pods {
		return PodAttempts
	}
	return MaxAttempts
}

// nearest returns the i-th nearest endpoint: the preferred one, then the others in turn.
func (e *Env) nearest(i int) int { return (e.Preferred + i) % len(e.Endpoints) }

// order returns a function that selects the endpoint of a call's i-th attempt: the i-th nearest.
// Pods are selected round-robin across all calls, which spreads the load of a failed pod over all
// others.
func (e *Env) order() func(i int) int {
	if !e.Pods {
		return e.nearest
	}
	var turns atomic.Uint32
	turns.Store(rand.Uint32()) // Members start at different pods.
	return func(int) int { return int(turns.Add(1)) % len(e.Endpoints) }
}

// Client is the client of one member.
type Client interface {
	// Call makes one call. Its context may carry an AttemptLog.
	Call(ctx context.Context) error
	// AdmitRatio returns the fraction of first attempts that may currently go to the preferred
	// endpoint or the first pod.
	AdmitRatio() float64
	// Close releases the client's resources.
	Close()
}

// Strategy is a library in one configuration.
type Strategy struct {
	Name      string
	HTTP, RPC bool   // supported protocols
	Config    string // description of the configuration
	Zones     string // description of its behaviour with two zones
	New       func(ctx context.Context, e Env) (Client, error)
}

// The names of Murmuration's strategies.
const (
	Ours    = "murmuration"
	OursRPC = "murmuration-grpc"

	// Without a cluster:
	OursAlone    = "murmuration-alone"
	OursRPCAlone = "murmuration-grpc-alone"
)

// A Configuration selects Murmuration's retry policy. Other libraries are not affected.
type Configuration int

// The configurations.
const (
	Defaults       Configuration = iota // only the call's deadline
	WithTimeout                         // the defaults, and the attempt timeout of the other strategies
	SharedSchedule                      // also their attempts and delays
)

// String describes the configuration.
func (c Configuration) String() string {
	switch c {
	case WithTimeout:
		return "the defaults with an AttemptTimeout"
	case SharedSchedule:
		return "the attempts, delays and attempt timeout of the other strategies"
	default:
		return "the defaults, without an AttemptTimeout"
	}
}

// Set is a list of strategies for the same scenarios, in table order.
type Set []Strategy

// All are the strategies for a single server or one server per zone.
var All = Set{
	{
		Name: "none", HTTP: true, RPC: true, New: newNone,
		Config: "one attempt", Zones: "no failover",
	},
	{
		Name: "backoff", HTTP: true, RPC: true, New: newBackoff,
		Config: "cenkalti/backoff v5: exponential, 100 ms x2 to 2 s, +-50 %", Zones: "each retry goes to the other zone",
	},
	{
		Name: "retryablehttp", HTTP: true, New: newRetryable,
		Config: "hashicorp/go-retryablehttp: DefaultRetryPolicy and DefaultBackoff, 100 ms x2 to 2 s", Zones: "each retry goes to the other zone",
	},
	{
		Name: "failsafe", HTTP: true, RPC: true, New: newFailsafe,
		Config: "failsafe-go: retries 100 ms x2 to 2 s, +-50 %; budget as it is by default (20 % of those in flight, or 3); breaker 50 % of 10 or more in 10 s, open 5 s +-25 %, 3 successes close it",
		Zones:  "a breaker a zone; the nearest that is not open, retries the other one first",
	},
	{
		Name: "bulkhead", HTTP: true, RPC: true, New: newBulkhead,
		Config: "failsafe-go as above, inside a bulkhead of 3 calls with a wait of up to 5 s, tuned to the default members and capacity", Zones: "the same",
	},
	{
		Name: "gobreaker", HTTP: true, RPC: true, New: newGobreaker,
		Config: "sony/gobreaker v2: trips at 50 % of 10 or more in 10 s, or 6 in a row, open 5 s, 3 probes; cenkalti/backoff v5 around it, which an open breaker ends",
		Zones:  "a breaker a zone; the nearest that is not open, retries the other one first",
	},
	{
		Name: "grpc-throttle", HTTP: true, RPC: true, New: newThrottle,
		Config: "grpc-go's retryPolicy (4 attempts, 100 ms x2 to 2 s, UNAVAILABLE and DEADLINE_EXCEEDED) and retryThrottling (10 tokens, 0.1), always over gRPC; each attempt has its timeout by a stats handler",
		Zones:  "a channel a zone, and a gobreaker as above around each: the nearest that is not open",
	},
	{
		Name: OursAlone, HTTP: true, New: newOursAlone,
		Config: "failoverhttp: every status from 500 on is resent; its breaker as it is by default; without a cluster", Zones: "failover.Group with both zones and their capacities",
	},
	{
		Name: OursRPCAlone, RPC: true, New: newOursAlone,
		Config: "failovergrpc, the same", Zones: "the same",
	},
	{
		Name: Ours, HTTP: true, New: newOurs,
		Config: "failoverhttp as above; a gossip node a member", Zones: "the same",
	},
	{
		Name: OursRPC, RPC: true, New: newOurs,
		Config: "failovergrpc, the same", Zones: "the same",
	},
}

// Pods are the strategies for equivalent servers. HTTP clients use round-robin.
var Pods = Set{
	{
		Name: "round-robin", HTTP: true, New: newBackoff,
		Config: "cenkalti/backoff v5 as above: each attempt goes to the next pod",
	},
	{
		Name: "failsafe", HTTP: true, New: newFailsafe,
		Config: "failsafe-go as above, a breaker a pod: each attempt goes to the next pod whose breaker is not open",
	},
	{
		Name: "gobreaker", HTTP: true, New: newGobreaker,
		Config: "sony/gobreaker as above, the same",
	},
	{
		Name: "grpc-round-robin", RPC: true, New: newBalanced(`{"round_robin": {}}`),
		Config: "grpc-go's round_robin and retryPolicy",
	},
	{
		Name: "grpc-least-request", RPC: true, New: newBalanced(`{"least_request_experimental": {}}`),
		Config: "grpc-go's least_request_experimental: of two pods the one with fewer requests in flight",
	},
	{
		Name: "grpc-outlier", RPC: true, New: newBalanced(outlierDetection),
		Config: "grpc-go's outlier_detection_experimental over round_robin, both algorithms on, with their defaults",
	},
	{
		Name: "grpc-outlier-tuned", RPC: true, New: newBalanced(outlierDetectionTuned),
		Config: "the same for clients that make few calls: ejects every 5 s what fails 40 % of two or more requests, up to half of the pods",
	},
	{
		Name: OursAlone, HTTP: true, New: newOursAlone,
		Config: "failoverhttp as above, without a cluster",
	},
	{
		Name: OursRPCAlone, RPC: true, New: newOursAlone,
		Config: "failovergrpc, the same",
	},
	{
		Name: Ours, HTTP: true, New: newOurs,
		Config: "failoverhttp as above; a gossip node a member",
	},
	{
		Name: OursRPC, RPC: true, New: newOurs,
		Config: "failovergrpc, the same",
	},
}

// With returns the strategy with a configuration of Murmuration, in place of Defaults.
func (w *Strategy) With(c Configuration) Strategy {
	changed, create := *w, w.New
	changed.New = func(ctx context.Context, e Env) (Client, error) {
		e.configuration = c
		return create(ctx, e)
	}
	return changed
}

// OverGRPC reports whether the strategy needs a gRPC server in a run with the given protocol.
func (w *Strategy) OverGRPC(protocol string) bool {
	return protocol == "grpc" || w.Name == "grpc-throttle"
}

// Find returns the named strategies of a protocol, and the names that it did not find.
func (l Set) Find(protocol string, names []string) (found []Strategy, unknown []string) {
	for _, name := range names {
		i := slices.IndexFunc(l, func(w Strategy) bool { return w.Name == name && w.fits(protocol) })
		if i < 0 {
			unknown = append(unknown, name)
			continue
		}
		found = append(found, l[i])
	}
	return found, unknown
}

// Names returns the names of all strategies of a protocol.
func (l Set) Names(protocol string) (names []string) {
	for _, w := range l {
		if w.fits(protocol) {
			names = append(names, w.Name)
		}
	}
	return names
}

func (w *Strategy) fits(protocol string) bool {
	return protocol == "http" && w.HTTP || protocol == "grpc" && w.RPC
}
