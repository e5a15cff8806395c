package history

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"
)

// A history is a program, and what happens to it.
type history struct {
	seed uint64

	entry    string // HTTP, gRPC or Group.Do
	topology string
	replicas int // More than one form a cluster.
	rate     float64
	writes   bool // The calls must not be repeated.
	latency  time.Duration
	deadline time.Duration
	timeout  time.Duration // the AttemptTimeout, or 0

	past  []event
	rest  period
	fault incident // of the first endpoint
}

// A period has calls at a rate per second, which may be 0.
type period struct {
	lasts time.Duration
	rate  float64
}

// An incident is a fault of the hosts whose names begin with one of some letters.
type incident struct {
	kind  string
	hosts string
	lasts time.Duration
}

// An event is a part of the past. The usual calls follow it for a time.
type event struct {
	kind     string
	incident incident // if the kind is "incident"
	then     time.Duration
}

const (
	warmUp     = 30 * time.Second // before the past
	aftermath  = 15 * time.Second // Failed calls count until this long after the fault.
	burstRatio = 10

	// To save CPU time, a rest has only a part of the calls above fullRestRate a second. With a smaller
	// part, their return would be a traffic spike.
	fullRestRate = 20
	restShare    = 0.4
)

func draw(seed uint64) history {
	r := rand.New(rand.NewPCG(seed, 0x5eed))
	h := history{
		seed:     seed,
		entry:    oneOf(r, "HTTP", "HTTP", "gRPC", "Group.Do"),
		topology: oneOf(r, "only", "standby", "standby", "zone", "pods"),
		replicas: oneOf(r, 1, 1, 1, 1, 1, 3),
		rate:     math.Round(math.Pow(100, r.Float64())),
		writes:   oneOf(r, false, true),
		latency:  oneOf(r, 5*time.Millisecond, 30*time.Millisecond, 150*time.Millisecond),
		deadline: oneOf(r, 2*time.Second, 5*time.Second, 10*time.Second),
		timeout:  oneOf(r, 0, 0, time.Second),
	}
	if r.IntN(25) == 0 { // These are rare, because each call costs CPU time.
		h.rate = oneOf(r, 300.0, 1000)
	}
	h.fault = incident{oneOf(r, "refused", "503", "500", "429", "hang", "hang", "pause", "slow", "small", "small"), "a", h.drawLength(r)}
	h.rest = period{10 * time.Minute, max(min(h.rate, fullRestRate), math.Round(restShare*h.rate))}
	if r.IntN(4) == 0 {
		h.rest = period{lasts: h.idleTime(oneOf(r, 10*time.Minute, 30*24*time.Hour))}
	}
	for range 1 + r.IntN(4) {
		h.past = append(h.past, h.drawEvent(r))
	}
	return h
}

func (h history) drawEvent(r *rand.Rand) event {
	e := event{kind: "incident", then: oneOf(r, 0, 2*time.Second, 10*time.Second)}
	if r.IntN(3) == 0 {
		e.kind = oneOf(r, "burst", "night", "new pod", "new member", "Reconfigure")
		return e
	}
	kind := oneOf(r, "refused", "503", "flaky", "500", "429", "404", "hang", "pause", "slow", "small")
	e.incident = incident{kind, oneOf(r, "a", "abc"), h.drawLength(r)}
	return e
}

func (h history) drawLength(r *rand.Rand) time.Duration {
	length := oneOf(r, 3*time.Second, 15*time.Second, 15*time.Second, 40*time.Second)
	if h.rate > 100 {
		return min(length, 8*time.Second)
	}
	return length
}

// leadIn returns the usual calls between the rest and the fault. After a rest without calls, a process
// has yet to see that its last incident is over, and writes probe a primary only every 25 s.
func (h history) leadIn() period {
	if h.rest.rate == 0 {
		return period{40 * time.Second, h.rate}
	}
	return period{10 * time.Second, h.rate}
}

// idleTime limits a time without calls in a cluster, whose members gossip throughout.
func (h history) idleTime(d time.Duration) time.Duration {
	if h.replicas > 1 {
		return min(d, 10*time.Minute)
	}
	return d
}

func (h history) String() string {
	var past []string
	for _, e := range h.past {
		past = append(past, e.String())
	}
	return fmt.Sprintf("%s x%d, %s, %g/s, writes %t, latency %v, deadline %v, timeout %v; past: %s; rest of %v at %g/s; fault: %v",
		h.entry, h.replicas, h.topology, h.rate, h.writes, h.latency, h.deadline, h.timeout,
		strings.Join(past, ", "), h.rest.lasts, h.rest.rate, h.fault)
}

func (e event) String() string {
	if e.kind == "incident" {
		return fmt.Sprintf("%v +%v", e.incident, e.then)
	}
	return fmt.Sprintf("%s +%v", e.kind, e.then)
}

func (i incident) String() string { return fmt.Sprintf("%s at %s for %v", i.kind, i.hosts, i.lasts) }

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }
