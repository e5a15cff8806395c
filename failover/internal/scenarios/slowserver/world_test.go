package slowserver

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// warmUp is the time of healthy calls before a world's change, which begins at time 0. A process knows
// its usual call rate after 20 s.
const warmUp = 25 * time.Second

// restartLength is for how long a restarting server rejects requests, before time 0.
const restartLength = 3 * time.Second

// A change is what happens to the server or its traffic.
type change string

const (
	step    change = "step"    // the latency rises at once
	ramp    change = "ramp"    // it rises gradually
	restart change = "restart" // the server comes back slower
	some    change = "some"    // it rises at once for a third of the replicas

	capacityStep change = "capacity-step" // the server loses capacity at once
	capacityRamp change = "capacity-ramp" // it loses capacity gradually
	surge        change = "surge"         // the traffic of all replicas rises
)

var (
	slowdowns = []change{step, ramp, restart, some}
	overloads = []change{capacityStep, capacityRamp, surge}
)

// A world is a service, its callers and one change.
type world struct {
	seed     uint64
	change   change
	over     time.Duration // the time that a gradual change takes; otherwise 0
	replicas int
	pods     int
	rate     float64 // calls per second of all replicas, before the change
	deadline time.Duration
	timeout  bool   // the deadline is the AttemptTimeout, and calls have twice as long
	entry    string // Do, HTTP or gRPC

	work   time.Duration // the mean latency before the change, without a queue
	spread float64       // the latency varies evenly by this share of its mean, in both directions

	fill float64 // in a slowdown, the share of the deadline that the slowest response takes

	workers int     // in an overload, the requests that each pod serves at once
	load    float64 // the demand after the change, as a multiple of the capacity
	skips   bool    // the server drops requests whose callers have left
}

const usualUtilization = 0.6 // of a server with workers

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func logUniform(r *rand.Rand, low, high float64) float64 {
	return low * math.Pow(high/low, r.Float64())
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func draw(seed uint64, changes []change) world {
	r := rand.New(rand.NewPCG(seed, 0))
	w := world{
		seed:     seed,
		change:   changes[seed%uint64(len(changes))],
		replicas: pick(r, 1, 3, 3, 12),
		pods:     pick(r, 1, 1, 3),
		deadline: seconds(logUniform(r, 0.4, 10)).Round(10 * time.Millisecond),
		timeout:  r.IntN(4) == 0,
		entry:    pick(r, "Do", "HTTP", "gRPC"),
		spread:   pick(r, 0.02, 0.15, 0.3, 0.6),
		fill:     pick(r, 0.4, 0.6, 0.7, 0.8, 0.9),
		load:     pick(r, 1.15, 1.5, 2),
		skips:    r.IntN(2) == 0,
	}
	deadline := w.deadline.Seconds()
	w.work = seconds(deadline * logUniform(r, 0.005, 0.05))
	if over := seconds(logUniform(r, 2, 15)); w.change == ramp || w.change == capacityRamp {
		w.over = over.Round(time.Second)
	}
	if w.change == some {
		w.replicas = max(w.replicas, 3)
	}
	highestRate := min(120, 300/deadline) // Higher rates only make the test slower.
	if !w.queues() {
		w.rate = logUniform(r, 4, highestRate)
		return w
	}
	// A pod serves at least ten requests within a deadline, so that its queue can be managed.
	w.pods = min(w.pods, int(highestRate*deadline/20))
	w.rate = logUniform(r, max(20*float64(w.pods)/deadline, 10), highestRate+10)
	capacity := w.rate / usualUtilization / float64(w.pods)
	w.workers = max(int(capacity*w.work.Seconds()), 1)
	w.work = seconds(float64(w.workers) / capacity)
	return w
}

func (w world) String() string {
	s := fmt.Sprintf("seed %d: %s over=%v replicas=%d pods=%d rate=%.0f deadline=%v timeout=%t %s spread=%g",
		w.seed, w.change, w.over, w.replicas, w.pods, w.rate, w.deadline, w.timeout, w.entry, w.spread)
	if w.queues() {
		return s + fmt.Sprintf(" load=%g workers=%d skips=%t", w.load, w.workers, w.skips)
	}
	return s + fmt.Sprintf(" fill=%g", w.fill)
}

func (w world) queues() bool { return slices.Contains(overloads, w.change) }

// length returns for how long calls go on after the change has begun.
func (w world) length() time.Duration { return max(30*time.Second, 8*w.deadline) }

// progress returns how far the change has come at a time, from 0 to 1.
func (w world) progress(at time.Duration) float64 {
	return min(max(float64(at)/float64(w.over+1), 0), 1)
}

// A call is the same for every client of a world.
type call struct {
	at      time.Duration
	replica int
	size    float64 // its latency or work, as a multiple of the mean
}

func (w world) calls() (calls []call) {
	r := rand.New(rand.NewPCG(w.seed, 1))
	for at := -warmUp; at < w.length(); {
		calls = append(calls, call{at, r.IntN(w.replicas), 1 + w.spread*(2*r.Float64()-1)})
		rate := w.rate
		if w.change == surge && at >= 0 {
			rate *= w.load / usualUtilization
		}
		at += seconds(r.ExpFloat64() / rate)
	}
	return calls
}

// meanWork returns how long the mean request of a replica takes at a time, without a queue.
func (w world) meanWork(at time.Duration, replica int) time.Duration {
	changed := float64(w.work)
	switch w.change {
	case step, ramp, restart, some:
		changed = w.fill * float64(w.deadline) / (1 + w.spread)
	case capacityStep, capacityRamp:
		changed *= w.load / usualUtilization
	case surge:
	}
	if !w.affects(replica) {
		return w.work
	}
	return w.work + time.Duration(w.progress(at)*(changed-float64(w.work)))
}

func (w world) affects(replica int) bool { return w.change != some || replica%3 == 0 }

// counts reports whether a call is part of the result.
func (w world) counts(c call) bool { return c.at >= 0 && w.affects(c.replica) }

// capacity returns how many requests a server with workers can serve from the change on.
func (w world) capacity() (requests float64) {
	for at := time.Duration(0); at < w.length(); at += time.Second {
		requests += float64(w.pods*w.workers) / w.meanWork(at+time.Second/2, 0).Seconds()
	}
	return requests
}
