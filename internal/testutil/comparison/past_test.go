package comparison

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

var (
	withPasts   = flag.Bool("pasts", true, "begin half of the worlds of TestWorlds and TestFleets with an earlier incident")
	clusterRest = flag.Duration("cluster-rest", 90*time.Second, "the rest after an earlier incident in worlds with a cluster")
)

const (
	// processRest is the time after which an incident must no longer matter. Worlds with a cluster
	// have the shorter clusterRest, because their members gossip however few the calls are.
	// Its default outlasts the half minute of a concurrency limit and the minute of a failure score.
	processRest = 10 * time.Minute

	// These are the calls a second during a rest, of all replicas together. The library resets the
	// concurrency limit below one call a second in a process and four in a cluster, and after 20 s
	// without a call. A thinner trickle would therefore hide what it fails to forget.
	processTrickle = 1.5
	clusterTrickle = 5
)

// pastFlags returns the flags of this file that a command needs to repeat a world of this run.
func pastFlags() (flags string) {
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "pasts" || f.Name == "cluster-rest" {
			flags += fmt.Sprintf(" -%s=%v", f.Name, f.Value)
		}
	})
	return flags
}

// A past is an incident and a rest, with which a world begins. The zero value is no past.
type past struct {
	fault      fault
	everywhere bool // the fault affects all endpoints, and not only the first

	before, lasts, after time.Duration // the phases around the fault, which have the usual traffic
	rest                 time.Duration // follows them, and has only a trickle of calls
	trickle              float64       // calls a second
}

// withPast gives half of the worlds a past. It is no part of draw, because the tests that change
// the worlds of draw have no pasts.
func (w world) withPast() world {
	if !*withPasts {
		return w
	}
	if w.fault == lateStart {
		return w // Its fault begins with the first call of the process.
	}
	r := stream(w.seed, "past")
	if r.IntN(2) == 0 {
		return w
	}
	w.past = drawPast(w, r)
	return w
}

func drawPast(w world, r *rand.Rand) past {
	p := past{
		fault:      oneOf(r, refused, unavailable, throttled, hang, stall, overload),
		everywhere: oneOf(r, false, true),
		before:     5 * time.Second,
		lasts:      oneOf(r, 2*time.Second, 5*time.Second, 10*time.Second),
		rest:       processRest,
		trickle:    processTrickle,
	}
	traffic := 20 * time.Second
	if w.rate > 100 { // These pasts are short, because each call costs CPU time.
		p.lasts = 2 * time.Second
		traffic = 10 * time.Second
	}
	p.after = traffic - p.before - p.lasts
	if w.replicas > 1 {
		p.rest = clusterRest.Truncate(viewInterval) // The views are read when the past ends.
		p.trickle = clusterTrickle
	}
	if p.fault == overload && w.throughput != nil {
		p.fault = halfSpeed // The servers of a fleet have a capacity of their own.
	}
	if w.topology == single {
		p.everywhere = true
	}
	return p
}

func (p past) exists() bool { return p.fault != "" }

// untilRest returns the time from the first call until the rest begins.
func (p past) untilRest() time.Duration { return p.before + p.lasts + p.after }

func (p past) length() time.Duration { return p.untilRest() + p.rest }

func (p past) place() string {
	if p.everywhere {
		return "all endpoints"
	}
	return "the first endpoint"
}

// kinds returns the rows of a summary in which a world with this past counts.
func (p past) kinds() []string {
	if !p.exists() {
		return []string{"past: none"}
	}
	return []string{"past: any", "past: " + string(p.fault), "past: at " + p.place()}
}

func (p past) String() string {
	return fmt.Sprintf("past: %s for %v at %s, rest %v", p.fault, p.lasts, p.place(), p.rest)
}

// An earlierFault is a past as one server sees it. The zero value has no effect.
type earlierFault struct {
	fault        fault
	begins, ends time.Time
	restBegins   time.Time
}

// at returns what the n-th endpoint goes through if the past begins at start.
func (p past) at(n int, start time.Time) earlierFault {
	if !p.exists() {
		return earlierFault{}
	}
	begins := start.Add(p.before)
	e := earlierFault{fault: none, begins: begins, ends: begins.Add(p.lasts), restBegins: start.Add(p.untilRest())}
	if n == 0 || p.everywhere {
		e.fault = p.fault
	}
	return e
}

func (e earlierFault) inEffect(now time.Time) bool {
	return !now.Before(e.begins) && now.Before(e.ends)
}

// discards reports whether the server has dropped a request that has waited since queuedAt. It
// empties its queues when the rest begins, because a client's retries could otherwise keep them
// full, and the clients would then meet different servers in the measured part.
func (e earlierFault) discards(queuedAt time.Time) bool {
	return queuedAt.Before(e.restBegins) && !time.Now().Before(e.restBegins)
}

// drivePast makes the calls of a world's past, and ignores their results. The last ones may end
// after the past does, so the caller runs it in the background and waits for past.length.
func drivePast(w world, clients []client) {
	if !w.past.exists() {
		return
	}
	var calls sync.WaitGroup
	calls.Go(func() { driveFlow(w.duringPast(), clients, func(_, _ time.Duration, _ error) {}) })
	time.Sleep(w.past.untilRest())
	trickle(w, clients)
	calls.Wait()
}

// duringPast returns the world as seen by the callers of the earlier incident.
func (w world) duringPast() world {
	w.seed ^= 1 << 62 // Their calls are independent of those that count.
	w.fault = w.past.fault
	w.before = w.past.before
	w.lasts = w.past.lasts
	w.after = w.past.after
	return w
}

// trickle makes the calls of the rest, for which the clients take turns.
func trickle(w world, clients []client) {
	var inFlight sync.WaitGroup
	random := stream(w.seed, "trickle")
	interval := seconds(1 / min(w.past.trickle, w.rate)) // A rest is never busier than its world.
	for n := range int(w.past.rest / interval) {
		op := operation{action: read}
		if random.Float64() < w.writes {
			op.action = write
		}
		inFlight.Go(func() {
			ctx, cancel := w.callContext()
			defer cancel()
			clients[n%len(clients)](ctx, op)
		})
		time.Sleep(interval)
	}
	inFlight.Wait()
}
