package fleetchange

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// A timing places an event relative to the fault.
type timing string

const (
	before timing = "before"
	during timing = "during"
	after  timing = "after"
)

// utilization is the share of a healthy server's capacity that the calls use, so half speed overloads it.
const utilization = 0.7

// A world is a server, its callers, one fault of the server and one change of the fleet.
type world struct {
	seed           uint64
	replicas       int
	rate           float64 // calls per second of all replicas
	deadline       time.Duration
	attemptTimeout time.Duration
	latency        time.Duration

	fault faultKind
	lasts time.Duration
	event event
	when  timing
}

func draw(seed uint64) world {
	w := world{
		seed:     seed,
		replicas: pick(seed, "replicas", 4, 6, 8, 12, 20),
		rate:     pick(seed, "rate", 10.0, 20, 40, 60),
		deadline: seconds(pick(seed, "deadline", 1.0, 3, 3, 10)),
		latency:  pick(seed, "latency", 20*time.Millisecond, 50*time.Millisecond, 150*time.Millisecond),
		fault:    pick(seed, "fault", refused, unavailable, hang, hang, halfSpeed, halfSpeed),
		lasts:    seconds(pick(seed, "lasts", 5.0, 8, 15)),
		event:    events[seed%uint64(len(events))],
		when:     pick(seed, "when", before, during, during, after),
	}
	if w.deadline > time.Second {
		w.attemptTimeout = pick(seed, "attempt", 0, 0, time.Second)
	}
	return w
}

// pick gives each dimension its own random stream, so that a new one leaves the others unchanged.
func pick[T any](seed uint64, dimension string, from ...T) T {
	return from[rand.New(rand.NewPCG(seed, quorum.Hash(dimension))).IntN(len(from))]
}

func (w world) String() string {
	return fmt.Sprintf("seed %d: %s %s %s for %v; %d replicas, %g calls a second, deadline %v, AttemptTimeout %v, latency %v",
		w.seed, w.event, w.when, w.fault, w.lasts, w.replicas, w.rate, w.deadline, w.attemptTimeout, w.latency)
}

// faults returns the faults of the server. The last one is measured.
func (w world) faults() []fault {
	switch w.event {
	case earlierFault:
		first := fault{pick(w.seed, "first", refused, hang, halfSpeed), 6 * time.Second, 8 * time.Second}
		return []fault{first, {w.fault, 32 * time.Second, w.lasts}}
	case heal: // The two sides need time to give each other up.
		return []fault{{w.fault, 24 * time.Second, w.lasts}}
	}
	return []fault{{w.fault, 12 * time.Second, w.lasts}}
}

func (w world) eventTime(f fault) time.Duration {
	switch w.when {
	case before:
		return f.begins - 2*time.Second
	case during:
		return f.begins + 3*time.Second
	}
	return f.ends()
}

type result struct {
	tally         // the calls from 4 s before the fault until 14 s after it
	load  float64 // on the server from 2 s into the fault until its end, in percent of the usual load
}

func (r *result) String() string { return fmt.Sprintf("%v, load %.0f %%", &r.tally, r.load) }

func (w world) run(t *testing.T, l layout) *result {
	r := new(result)
	inFleet(t, w.seed, l, func(f *fleet) {
		f.deadline = w.deadline
		f.config.Retry.AttemptTimeout = w.attemptTimeout
		faults := w.faults()
		measured := faults[len(faults)-1]
		s := f.serve("a", w.rate/utilization, w.latency, faults...)
		d := &deployment{fleet: f, ready: f.startHealthy(w.replicas)}
		f.begin()
		if w.event == heal {
			d.apply(split)
		}
		f.at(w.eventTime(measured), func() { d.apply(w.event) })
		calls := traffic{
			id: 1, rate: w.rate, to: measured.ends() + 14*time.Second, callers: d.replicas,
			tally: &r.tally, countedFrom: measured.begins - 4*time.Second,
		}
		f.send(calls)
		if *timeline {
			f.logTimeline(s, calls)
		}
		f.running.Wait()
		r.load = 100 * s.load(measured.begins+2*time.Second, measured.ends()) / w.rate
	})
	return r
}
