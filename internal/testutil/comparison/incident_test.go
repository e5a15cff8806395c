package comparison

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

// This file has the worlds of TestRegret, whose fault is a mixture of symptoms.

// symptoms are the parts of an incident. A zero value means that the symptom is absent.
type symptoms struct {
	endpoints int           // how many endpoints have the incident, counted from the first
	ramp      time.Duration // the time over which the next four symptoms reach their full strength

	slowdown  float64 // latency that occupies no handler, as a multiple of the usual latency
	extraWork float64 // further time for which a request occupies its handler, in the same unit
	errors    float64 // the share of requests that are rejected at random
	hangs     float64 // the share of requests that get no response

	lateErrors bool    // a random rejection comes after the request's work
	status     int     // of rejections, by default 503; a 429 asks for world.retryAfter
	surge      float64 // further calls, as a multiple of the usual rate

	outage                fault
	outageAt, outageLasts time.Duration // within the incident
}

// drawIncident is like draw for TestRegret. The protocols and the layouts are taken in turn, so that
// any six consecutive seeds have all their combinations.
func drawIncident(seed uint64) world {
	r := func(dimension string) *rand.Rand { return stream(seed, "incident "+dimension) }
	w := world{
		seed:     seed,
		topology: oneOf(r("topology"), single, single, single, standby, otherZone, pods, pods),
		shape:    oneOf(r("shape"), "constant", "uniform", "lognormal", "cached"),
		median:   seconds(logUniform(r("median"), 0.005, 0.5)).Round(time.Millisecond),
		handlers: unlimited,
		entry:    []entry{viaHTTP, viaGRPC}[seed%2],
		layout:   []layout{oneProcess, separate, clustered}[seed%3],
		replicas: 1,
		traffic:  steady,
		rate:     math.Round(logUniform(r("rate"), 2, 50)),
		writes:   oneOf(r("writes"), 0, 0, 0, 0.1, 0.3, 1),
		misses:   oneOf(r("misses"), 0, 0, 0.3, 0.9),
		settings: defaults,
		check:    noCheck,
		fault:    incident,
		before:   seconds(oneOf(r("age"), 0.0, 3, 30, 30, 30)), // A young process knows no healthy latency.
		lasts:    seconds(math.Round(logUniform(r("lasts"), 15, 90))),
		after:    30 * time.Second,
	}
	if w.layout != oneProcess {
		w.replicas = int(logUniform(r("replicas"), 3, 11))
	}
	if w.hasStandby() {
		w.distance = oneOf(r("distance"), 0, 80*time.Millisecond)
	}
	if r("limited").IntN(2) == 0 {
		w.limitCapacity(r("capacity"))
	}
	w.drawSymptoms(r)
	if w.handlers == unlimited && w.symptoms.surge == 0 {
		// A batch would overload servers that are sized for the mean, and its size cannot surge.
		w.traffic = oneOf(r("traffic"), steady, batches)
		w.batchEvery = time.Second
	}
	shortest := max(0.5, 8*(w.median+w.distance).Seconds())
	w.deadline = seconds(logUniform(r("deadline"), shortest, 60)).Round(100 * time.Millisecond)

	// No response takes over five times the median, so a slow call has waited for at least a second.
	peak := w.median.Seconds() * (1 + w.symptoms.slowdown + w.symptoms.extraWork)
	w.slowAfter = (time.Second + seconds(5*peak) + w.distance).Round(100 * time.Millisecond)
	return w
}

// limitCapacity gives the servers so few handlers that the usual calls keep 30 to 70 % of them busy.
func (w *world) limitCapacity(r *rand.Rand) {
	w.rate = max(w.rate, minPlannedRate)
	w.discipline = oneOf(r, skips, works, sheds, shedsAtCost)
	throughput := w.rate / oneOf(r, 0.3, 0.5, 0.7)
	if w.topology == pods {
		throughput /= float64(len(w.hosts()))
	}
	*w = w.sizedFor(throughput)
	w.median = w.median.Round(time.Millisecond)
}

// drawSymptoms decides about each symptom independently.
func (w *world) drawSymptoms(r func(dimension string) *rand.Rand) {
	sometimes := func(dimension string, chance, low, high float64) float64 {
		random := r(dimension)
		if random.Float64() >= chance {
			return 0
		}
		return logUniform(random, low, high)
	}
	s := symptoms{
		endpoints:  1 + r("endpoints").IntN(len(w.hosts())),
		ramp:       seconds(sometimes("ramp", 0.4, 0.1, 0.6) * w.lasts.Seconds()).Round(time.Second),
		slowdown:   sometimes("slowdown", 0.5, 0.2, 10),
		errors:     sometimes("errors", 0.5, 0.08, 0.6),
		hangs:      sometimes("hangs", 0.3, 0.005, 0.5),
		lateErrors: oneOf(r("late errors"), false, true),
		status:     oneOf(r("status"), http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable),
		surge:      sometimes("surge", 0.3, 0.5, 2),
	}
	if w.handlers != unlimited {
		s.extraWork = sometimes("extra work", 0.7, 0.2, 3)
	}
	rejections := unavailable
	if s.status == http.StatusInternalServerError {
		rejections = internalError
	}
	if oneOf(r("throttles"), false, false, true) {
		s.status = http.StatusTooManyRequests
		rejections = throttled
		w.retryAfter = seconds(oneOf(r("pause"), 0.0, 1, 2, 5, 10, 30))
	}
	// About a third of the outages outlast the 10 s for which calls wait by default.
	s.outageLasts = seconds(sometimes("outage", 0.45, 2, min(w.lasts.Seconds(), 60))).Round(time.Second)
	if s.outageLasts > 0 {
		s.outage = oneOf(r("outage kind"), refused, hang, rejections)
		s.outageAt = seconds((w.lasts - s.outageLasts).Seconds() * oneOf(r("outage start"), 0, 0.5, 1))
	}
	w.symptoms = s
}

func (s symptoms) inOutage(since time.Duration) bool {
	return s.outageAt <= since && since < s.outageAt+s.outageLasts
}

// rejection returns the error with which a server fails or sheds a request.
func (s symptoms) rejection() error {
	switch s.status {
	case http.StatusTooManyRequests:
		return errThrottled
	case http.StatusInternalServerError:
		return errInternal
	}
	return errUnavailable
}

// strength returns how much of the incident the server has now, from 0 to 1.
func (s *server) strength() float64 {
	if s.faultAt(time.Now()) != incident {
		return 0
	}
	since, ramp := time.Since(s.begins), s.world.symptoms.ramp
	if since >= ramp {
		return 1
	}
	return since.Seconds() / ramp.Seconds()
}

// serveWithSymptoms serves a request in a world whose fault is an incident. The server may be healthy.
func (s *server) serveWithSymptoms(ctx context.Context, op operation) error {
	symptoms, strength := s.world.symptoms, s.strength()
	s.mu.Lock()
	hangs := s.random.Float64() < strength*symptoms.hangs
	fails := s.random.Float64() < strength*symptoms.errors
	misses := s.random.Float64() < s.world.misses
	delay := seconds(strength * symptoms.slowdown * s.world.latency(s.random).Seconds())
	s.mu.Unlock()

	if hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	if fails && !symptoms.lateErrors {
		time.Sleep(roundTrip)
		return symptoms.rejection()
	}
	if err := s.serve(ctx, op); err != nil {
		return err
	}
	if err := sleep(ctx, delay); err != nil {
		return err
	}
	switch {
	case fails:
		return symptoms.rejection()
	case misses:
		return errNotFound
	}
	return nil
}

// A trait is a property that the world of an incident may have.
type trait struct {
	present bool
	name    string
	amount  string
}

func (w world) traits() []trait {
	s := w.symptoms
	percent := func(share float64) string { return fmt.Sprintf(" %.1f %%", 100*share) }
	factor := func(extra float64) string { return fmt.Sprintf(" x%.1f", 1+extra) }
	outage := fmt.Sprintf(" (%s) for %v at %v", s.outage, s.outageLasts, s.outageAt)
	isLong := s.outageLasts > defaultOutageWait
	return []trait{
		{true, w.layout.String(), ""},
		{w.before < 10*time.Second, "young", fmt.Sprintf(" (%v)", w.before)},
		{w.discipline != "", "server " + string(w.discipline), ""},
		{w.misses > 0, "misses", percent(w.misses)},
		{s.endpoints < len(w.hosts()), "healthy endpoints", fmt.Sprint(" ", len(w.hosts())-s.endpoints)},
		{s.slowdown > 0, "latency", factor(s.slowdown)},
		{s.extraWork > 0, "work", factor(s.extraWork)},
		{s.surge > 0, "surge", factor(s.surge)},
		{s.errors > 0 && !s.lateErrors, "errors", percent(s.errors)},
		{s.errors > 0 && s.lateErrors, "late errors", percent(s.errors)},
		{s.hangs > 0, "hangs", percent(s.hangs)},
		{s.ramp > 0, "ramp", fmt.Sprint(" ", s.ramp)},
		{s.status != 0, fmt.Sprint("status ", s.status), ""},
		{s.outageLasts > 0 && !isLong, "short outage", outage},
		{isLong, "long outage", outage},
	}
}

// incidentKinds is like kinds for a world of drawIncident.
func (w world) incidentKinds() []string {
	kinds := []string{"entry: " + string(w.entry), "topology: " + string(w.topology)}
	for _, t := range w.traits() {
		if t.present {
			kinds = append(kinds, "with: "+t.name)
		}
	}
	return kinds
}

// incidentString describes what only a world of drawIncident has.
func (w world) incidentString() string {
	var parts []string
	for _, t := range w.traits() {
		if t.present {
			parts = append(parts, t.name+t.amount)
		}
	}
	return strings.Join(parts, ", ")
}
