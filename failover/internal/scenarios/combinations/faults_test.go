package combinations

import (
	"fmt"
	"time"
)

// fault is what a server does with a request. The comments describe HTTP. The other kinds of server
// do the nearest thing that they can.
type fault string

const (
	noFault fault = ""

	// The server fails before it has done the work.
	unavailable fault = "unavailable" // 502, 503 or 504
	early       fault = "early"       // the same before the request's body has been read
	shedding    fault = "shedding"    // 503 with Retry-After, beyond two concurrent requests
	pausing     fault = "pausing"     // 503 with Retry-After
	throttling  fault = "throttling"  // 429 with the headers of a rate limit
	broken      fault = "broken"      // 500
	verbose     fault = "verbose"     // 503 with a large or slow page
	aborting    fault = "aborting"    // no response
	redirecting fault = "redirecting" // 307 to the same server

	// The server takes longer.
	slow     fault = "slow"
	slowing  fault = "slowing"  // gradually
	queueing fault = "queueing" // with each concurrent request
	hanging  fault = "hanging"  // until the end of the phase

	// The server does the work, and then fails.
	failingAfterWork fault = "failing after work" // 502, 503 or 504
	losingResponse   fault = "losing the response"
	cutting          fault = "cutting"  // The body ends early.
	stalling         fault = "stalling" // The body pauses for seconds.

	// The network fails.
	refusing fault = "refusing"
	dropping fault = "dropping" // All packets are lost.

	anyFault fault = "any" // Each request draws one of requestFaults.
)

var (
	requestFaults = []fault{
		unavailable, early, shedding, pausing, throttling, broken, verbose, aborting, redirecting,
		slow, queueing, hanging, failingAfterWork, losingResponse, cutting, stalling,
	}
	phaseFaults = append([]fault{
		refusing, dropping, anyFault, anyFault, shedding, slow, queueing, failingAfterWork, losingResponse,
	}, requestFaults...)
	overloadFaults = []fault{slow, slowing, slowing, queueing, shedding, shedding}
)

// A phase is a time in which a server has a fault.
type phase struct {
	fault    fault
	from, to time.Duration
	share    float64       // of the requests
	delay    time.Duration // of a slow server
}

func (p phase) String() string {
	return fmt.Sprintf("%s %v-%v share %v delay %v;", p.fault, p.from, p.to, p.share, p.delay)
}

// drawPhases returns phases that follow each other.
func (s *service) drawPhases(d dice) []phase {
	w := s.w
	if w.load == quiet {
		return nil
	}
	at := d.instant(w.length / 2)
	if w.load == busy {
		at = 6*time.Second + at/3 // The limiter first learns the healthy latency.
	}
	var phases []phase
	for at < w.length && d.chance(.85) {
		p := phase{fault: pick(d, phaseFaults...), from: at, share: pick(d, 1, 1, 1, .5, .2)}
		p.delay = s.deadline * time.Duration(pick(d, 1, 4, 7, 12)) / 10
		length := pick(d, 200*ms, time.Second, 3*time.Second, 6*time.Second, 14*time.Second)
		if w.load == busy && d.chance(.7) {
			p.fault = pick(d, overloadFaults...)
			p.share = 1
			length = pick(d, 5*time.Second, 12*time.Second)
		}
		p.to = min(at+length, w.length)
		phases = append(phases, p)
		at = p.to + pick(d, 0, 0, time.Second, 4*time.Second)
	}
	return phases
}

// currentPhase returns the zero phase while the server has no fault.
func (s *server) currentPhase() phase {
	now := s.w.elapsed()
	for _, p := range s.phases {
		if p.from <= now && now < p.to {
			return p
		}
	}
	return phase{}
}

// drawFault returns the fault and the latency of a request.
func (s *server) drawFault(d dice) (fault, time.Duration) {
	latency := s.latency * time.Duration(pick(d, 1, 1, 1, 1, 1, 1, 2, 2, 3, 8))
	p := s.currentPhase()
	if !d.chance(p.share) {
		return noFault, latency
	}
	f := p.fault
	if f == anyFault {
		f = pick(d, requestFaults...)
	}
	switch f {
	case slow:
		latency += p.delay
	case slowing:
		progress := min((s.w.elapsed()-p.from).Seconds()/4, 1)
		latency += time.Duration(progress * float64(p.delay)).Truncate(10 * ms)
	case queueing:
		latency += p.delay * time.Duration(s.working.Load()) / 8
	case hanging:
		latency = p.to - s.w.elapsed()
	case shedding:
		if s.working.Load() < 2 {
			return noFault, latency
		}
	}
	return f, latency
}

// applyNetworkFaults returns after the server's last network fault.
func (s *server) applyNetworkFaults() {
	const offset = 333 * time.Nanosecond // A fault does not begin between two writes of one instant.
	for _, p := range s.phases {
		if p.fault != refusing && p.fault != dropping {
			continue
		}
		s.w.sleepUntil(p.from + offset)
		s.host.setFault(p.fault)
		s.w.sleepUntil(p.to)
		s.host.setFault(noFault)
	}
}
