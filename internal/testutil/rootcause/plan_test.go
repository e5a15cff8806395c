package rootcause

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A kind is a kind of world. Those up to throttled are also the symptoms that a fault can have.
type kind string

// The first five strike a whole service: a leaf for even seeds, and a middle service for odd ones.
const (
	down       kind = "down"       // its pods exit, and connections are refused
	hangs      kind = "hangs"      // its handlers block until the fault ends
	slow       kind = "slow"       // its handlers take so long that a part of the calls time out
	overloaded kind = "overloaded" // it can serve only 50 to 90 % of its requests, and the rest queue
	failing    kind = "errors"     // it returns an error for half or all of its requests
	flood      kind = "flood"      // a batch job sends a service more than it can serve
	cut        kind = "cut"        // the connections that one pod has opened or opens carry nothing
	throttled  kind = "throttled"  // another company's API returns 429 for half of the calls

	badPod    kind = "pod"      // one pod of several is down, hangs, is slow or returns errors
	twoFaults kind = "two"      // two services fail at once: on separate branches for even seeds, and anywhere for odd ones
	optional  kind = "optional" // a dependency fails, and the requests of its callers succeed without it
	decoy     kind = "decoy"    // an optional dependency fails, and later another service does
	join      kind = "join"     // a service fails, and then two members join the cluster
	cycle     kind = "cycle"    // two services call each other, and one of them or their dependency fails
	crashLoop kind = "crashes"  // one pod of a leaf is down for 6 of every 8 s
	rolling   kind = "rolling"  // the pods of a leaf restart one after the other
	hangUp    kind = "hangup"   // a service hangs, and the users' clients cancel their requests instead of having a deadline
	none      kind = "none"     // the traffic triples for two of every ten seconds, which all services can serve

	sequence kind = "sequence" // two or three faults follow or overlap; see sequence_test.go
	leaves   kind = "leaves"   // a pod of a leaf leaves the cluster, and then restarts
)

var kinds = []kind{down, hangs, slow, overloaded, failing, throttled, flood, badPod, cut, twoFaults, optional, decoy, join, cycle, crashLoop, rolling, hangUp, none}

// The timeline. Except for warmUp, times count from the start of the fault.
const (
	warmUp      = 25 * time.Second  // a process knows its usual rate after 20 s
	decoyBegins = -10 * time.Second // servers need some requests to learn that a dependency is optional
	joinAt      = 8 * time.Second
	askAt       = 15 * time.Second // when every member is asked for the root causes
	faultEnds   = 30 * time.Second
	worldEnds   = faultEnds + 15*time.Second // when every member is asked again

	restartTime   = 3 * time.Second // in a rolling restart, a pod is down for that long, and then up before the next
	crashLoopDown = 6 * time.Second
	crashLoopUp   = 2 * time.Second
)

// A plan is an application and its faults.
type plan struct {
	kind      kind
	seed      uint64
	clustered bool

	services []*service
	entry    *service // the service that receives the users' requests
	faults   []*fault

	grpc       bool
	balanced   bool // each service has one name, behind which a load balancer picks a pod for each connection
	repeatable bool // calls may be sent again; otherwise the groups have Queue.UntilClientDeadline
	renamed    bool // Config.Program differs from the name of the service
	status     int  // what an HTTP handler returns after a failed call
	deadline   time.Duration
	lag        time.Duration // the mean delay of a response on busy hosts, or 0
}

type service struct {
	name string
	tier int // services of tier 0 have no callers
	size int

	calls         []edge
	parallel      bool // it makes its calls at once, and cancels the others if one fails
	external      bool // it is not ours, so it has no middleware and speaks HTTP
	optional      bool // its callers ignore its failures
	activePassive bool // its callers use one pod at a time

	latecomers int           // how many of its pods, the last ones, start at joinAt
	rate       float64       // requests a second, without the fault
	work       time.Duration // for each request; a pod works on one request at a time
	pods       []*pod
}

type edge struct {
	to    *service
	share float64 // of the requests that need this call
}

type fault struct {
	culprit      *service
	symptom      kind
	severity     float64 // from 0 to 1
	begins, ends time.Duration

	onePod     bool // only one pod is at fault
	pod        int  // its index
	afterCalls bool // a handler shows the symptom after its own calls, and not before them
	isolated   bool // the pod that is cut off loses its cluster too
}

// workAt returns the work for each request at which the pods of s are busy for the given share of the time.
func (s *service) workAt(busy float64) time.Duration {
	return time.Duration(busy * float64(s.size) / s.rate * float64(time.Second))
}

func (s *service) callsDirectly(other *service) bool {
	return slices.ContainsFunc(s.calls, func(e edge) bool { return e.to == other })
}

func (p *plan) where(fits func(*service) bool) []*service { return filter(p.services, fits) }

// end returns the time at which the requests stop.
func (p *plan) end() time.Duration {
	switch {
	case p.kind == cut && p.clustered:
		return faultEnds + afterAvoidedPod
	case p.kind != sequence:
		return worldEnds
	}
	var end time.Duration
	for _, f := range p.faults {
		end = max(end, f.ends+afterFault)
		if f.onePod && !p.repeatable {
			end = max(end, f.ends+afterAvoidedPod)
		}
	}
	return end
}

// program returns the Config.Program of a service.
func (p *plan) program(s *service) string {
	if p.renamed {
		return "shop-" + s.name
	}
	return s.name
}

func (p *plan) name() string {
	if p.clustered {
		return fmt.Sprintf("%s-%d-cluster", p.kind, p.seed)
	}
	return fmt.Sprintf("%s-%d-separate", p.kind, p.seed)
}

func (p *plan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: grpc=%v balanced=%v repeatable=%v renamed=%v status=%d deadline=%v lag=%v",
		p.name(), p.grpc, p.balanced, p.repeatable, p.renamed, p.status, p.deadline, p.lag)
	for _, f := range p.faults {
		fmt.Fprintf(&b, "\n  fault at %s: symptom=%s severity=%.1f begins=%v ends=%v onePod=%v pod=%d afterCalls=%v isolated=%v",
			f.culprit.name, f.symptom, f.severity, f.begins, f.ends, f.onePod, f.pod, f.afterCalls, f.isolated)
	}
	for i, s := range p.services {
		fmt.Fprintf(&b, "\n  %s (10.0.%d.x, %d pods, %.0f/s, parallel=%v) calls", s.name, i, s.size, s.rate, s.parallel)
		for _, e := range s.calls {
			fmt.Fprintf(&b, " %s (%.0f %%)", e.to.name, 100*e.share)
		}
	}
	return b.String()
}

func filter[S ~[]T, T any](all S, fits func(T) bool) S {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !fits(x) })
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
