package comparison

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// An event changes the callers during the fault.
type event string

const (
	noEvent          event = "no event"
	deploy           event = "deploy"            // all replicas of the first zone are replaced within the deployTime
	scaleOut         event = "scale-out"         // the first zone gets half as many replicas again
	aggregatorsCrash event = "aggregators crash" // two of the three; without a cluster, any two replicas
)

const (
	eventDelay = time.Second // after the fault has begun
	deployTime = 10 * time.Second

	fleetAttemptTimeout = time.Second // of the library, with the flag -attempt-timeout
	outsiderTimeout     = time.Second // of the standby's plain callers, in either configuration

	// minPlannedRate is the lowest rate of calls for which servers are sized. A smaller server would
	// need most of the timeout for one request.
	minPlannedRate = 10
)

// fleetFaults are taken in turn, so that any run of seeds has about the same mix.
var fleetFaults = []fault{
	stall, halfSpeed, surge, refused, flap, blips, unavailable, hang, halfSpeed, delayed,
	stall, halfSpeed, surge, refused, flap, blips, unavailable, hang, surge, dropped,
}

// drawFleet is like draw for TestFleets. Its worlds have more replicas, and servers with little
// spare capacity. They have no attempt timeout.
func drawFleet(seed uint64) world {
	r := func(dimension string) *rand.Rand { return stream(seed, "fleet "+dimension) }
	w := world{
		seed:       seed,
		topology:   single,
		shape:      "uniform",
		median:     oneOf(r("median"), 20*time.Millisecond, 50*time.Millisecond, 150*time.Millisecond),
		discipline: oneOf(r("discipline"), works, works, skips, sheds, shedsAtCost),
		entry:      oneOf(r("entry"), viaHTTP, viaHTTP, viaHTTP, viaGRPC, viaDo),
		replicas:   int(logUniform(r("replicas"), 3, 31)),
		uneven:     oneOf(r("uneven"), false, true),
		event:      oneOf(r("event"), noEvent, noEvent, noEvent, deploy, scaleOut, aggregatorsCrash),
		traffic:    steady,
		rate:       math.Round(logUniform(r("rate"), 10, 100)),
		writes:     oneOf(r("writes"), 0, 0, 0, 0, 0, 0.3),
		settings:   defaults,
		check:      noCheck,
		deadline:   seconds(oneOf(r("deadline"), 1.0, 3, 3, 6, 10, 10)),
		fault:      fleetFaults[seed%uint64(len(fleetFaults))],
		before:     20 * time.Second,
		lasts:      oneOf(r("lasts"), 10*time.Second, 20*time.Second),
		after:      10 * time.Second,
	}
	if r("configured").IntN(6) == 0 {
		w.settings = threeAttempts
	}
	if r("quiet").IntN(10) == 0 {
		w.rate = math.Round(logUniform(r("quiet rate"), 1, 10))
	}
	if r("busy").IntN(40) == 0 { // these worlds are rare and short, because each call costs CPU time
		w.rate = oneOf(r("busy rate"), 300.0, 1000)
		w.before = 10 * time.Second
		w.lasts = 10 * time.Second
	}

	planned := max(w.rate, minPlannedRate)
	w.throughput = []float64{planned / oneOf(r("utilization"), 0.6, 0.7, 0.8)}
	switch w.fault {
	case stall, refused:
		w.lasts = seconds(oneOf(r("outage"), 3.0, 5, 8))
		w.sometimesProlongOutage(r("long outage"))
	case unavailable, hang:
		spare := planned * oneOf(r("spare"), 0.4, 0.7, 1.2)
		w.topology = otherZone
		w.throughput = append(w.throughput, 2*spare) // the standby's own callers use the other half
		w.setsCapacity = oneOf(r("sets capacity"), false, true)
		w.outsiders = oneOf(r("outsiders"), false, false, true)
	}
	return w
}

// sometimesProlongOutage makes a third of the outages outlast the defaultOutageWait. In over half
// of those, the deadline outlasts the outage, so that a client could save every call.
func (w *world) sometimesProlongOutage(r *rand.Rand) {
	if w.rate > 100 {
		return // Busy worlds stay short, because each call costs CPU time.
	}
	if r.IntN(3) > 0 {
		return
	}
	w.lasts = seconds(math.Round(logUniform(r, 12, 60)))
	w.after = 30 * time.Second // A long outage leaves a long backlog.
	w.deadline = oneOf(r, w.deadline, 30*time.Second, w.lasts+5*time.Second, w.lasts+15*time.Second)
}

// standbyCallers returns the world as seen by the callers in the standby's zone.
func (w world) standbyCallers() world {
	w.seed = ^w.seed // their calls are independent of those of the first zone
	w.zone = 1
	w.replicas = (w.replicas + 2) / 3
	w.rate = w.throughput[1] / 2
	return w
}

// areOutsiders reports whether these callers are the standby's own, and never use the library.
func (w world) areOutsiders() bool { return w.zone > 0 && w.outsiders }

// fleetKinds is like kinds for a world of drawFleet.
func (w world) fleetKinds() []string {
	kinds := []string{
		"fault: " + string(w.fault),
		"server: " + string(w.discipline),
		"event: " + string(w.event),
		"entry: " + string(w.entry),
	}
	if w.fault == stall || w.fault == refused {
		kinds = append(kinds, fmt.Sprint("long outage: ", w.lasts > defaultOutageWait))
	}
	if w.hasStandby() {
		kinds = append(kinds, fmt.Sprint("Capacity: ", w.setsCapacity))
	}
	return append(kinds, w.past.kinds()...)
}

// fleetString is like String for a world of drawFleet.
func (w world) fleetString() string {
	s := fmt.Sprintf("%v; throughput %.0f/s, server %s; %s", w.sizedFor(w.throughput[0]), w.throughput, w.discipline, w.event)
	if w.uneven {
		s += ", uneven"
	}
	if w.setsCapacity {
		s += ", Capacity"
	}
	if w.outsiders {
		s += ", outsiders"
	}
	return s
}
