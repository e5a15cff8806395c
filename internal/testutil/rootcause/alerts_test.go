package rootcause

import (
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
)

// This file evaluates rules of examples/kubernetes/monitoring.yaml.

const (
	scrapeInterval = 5 * time.Second
	alertFor       = 15 * time.Second

	callsMetric    = "murmuration.client.call.duration"
	failuresMetric = "murmuration.client.call.failure"
)

type prometheus struct {
	w        *world
	counts   map[seriesKey]float64 // at the previous scrape
	failures map[string][]float64  // by service, the rate at each scrape
	suspects map[string]samples    // by service, the last series of the root cause
	held     map[alertKey]int      // for how many scrapes a condition has held
}

type seriesKey struct {
	pod    *pod
	metric string
	labels attribute.Distinct
}

type alertKey struct{ alert, service string }

func newPrometheus(w *world) *prometheus {
	return &prometheus{w: w, counts: map[seriesKey]float64{}, failures: map[string][]float64{}, held: map[alertKey]int{}, suspects: map[string]samples{}}
}

// evaluate scrapes all processes, and adds the statements of the metrics and the alerts.
func (x *prometheus) evaluate() {
	w := x.w
	var fleet samples
	for _, p := range w.runningPods() {
		fleet = append(fleet, p.scrape()...)
	}
	x.countersToRates(fleet)
	for _, s := range w.services {
		own := filter(fleet, func(x sample) bool { return x.label("murmuration.service") == s.name })
		whereToLook := x.whereToLook(s.name, own)
		w.readUnhealthy(s.name, own, whereToLook)
		fails := x.fires("MurmurationCallsFail", s.name, x.callsFail(s.name, own))
		dimmed := x.fires("MurmurationEndpointDimmed", s.name, endpointDimmed(own))
		if fails || dimmed {
			w.add(statement{inAlerts, w.now(), nil, s.name, s.name + " is failing" + whereToLook})
		}
	}
}

// whereToLook returns the end of a page's summary, from the rule murmuration_service:root_cause, or else
// from murmuration_service:because.
func (x *prometheus) whereToLook(service string, own samples) string {
	if current := own.named("murmuration.root_cause"); len(current) > 0 {
		x.suspects[service] = current
	}
	support := x.suspects[service].sumBy("murmuration.culprit")
	first := ""
	for _, s := range x.suspects[service] {
		culprit := s.label("murmuration.culprit")
		if s.label("murmuration.culprit_kind") == "flood" {
			return ": look at " + culprit
		}
		if support[culprit] > support[first] {
			first = culprit
		}
	}
	if first != "" {
		return ": look at " + first
	}
	because := own.named("murmuration.endpoint.because")
	for chain, share := range because.sumBy("murmuration.because") {
		if chain != "own" && share > because.sum()/2 {
			return lookAtEnd(chain)
		}
	}
	return ""
}

// lookAtEnd returns the advice to look at the last service of a cause chain such as "search > stock".
func lookAtEnd(chain string) string { return ": look at " + chain[strings.LastIndex(chain, " ")+1:] }

func (w *world) readUnhealthy(service string, own samples, whereToLook string) {
	for _, s := range own.named("murmuration.endpoint.unhealthy") {
		if cause := s.label("murmuration.cause"); cause == "traffic_spike" {
			s.pod.says(inMetrics, service, "traffic spike") // The series has the label of its process.
		} else {
			w.add(statement{inMetrics, w.now(), nil, service, service + " is " + cause + whereToLook})
		}
	}
}

// countersToRates replaces the counts of calls with their rates. As in the rules, the calls of a new
// series are spread over 30 s.
func (x *prometheus) countersToRates(all samples) {
	for i, s := range all {
		if s.metric != callsMetric && s.metric != failuresMetric {
			continue
		}
		key := seriesKey{s.pod, s.metric, s.labels.Equivalent()}
		if previous, known := x.counts[key]; known {
			all[i].value = (s.value - previous) / scrapeInterval.Seconds()
		} else {
			all[i].value = s.value / 30
		}
		x.counts[key] = s.value
	}
}

// fires records whether the condition of an alert holds, and reports whether it has for long enough.
func (x *prometheus) fires(alert, service string, holds bool) bool {
	key := alertKey{alert, service}
	if !holds {
		delete(x.held, key)
		return false
	}
	x.held[key]++
	return x.held[key] > int(alertFor/scrapeInterval)
}

// callsFail is the condition of MurmurationCallsFail.
func (x *prometheus) callsFail(service string, own samples) bool {
	rate := failureRate(own)
	rates := append(x.failures[service], rate)
	x.failures[service] = rates
	lastMinute := 0.0
	for _, r := range rates[max(len(rates)-int(time.Minute/scrapeInterval), 0):] {
		lastMinute += r * scrapeInterval.Seconds()
	}
	return rate > own.named(callsMetric).sum()/10 && lastMinute > 10
}

// failureRate is the rule murmuration_service:failures. The histogram stands in for the counter at
// replicas that have none.
func failureRate(own samples) float64 {
	counters := own.named(failuresMetric)
	rate := counters.sum()
	for _, s := range own.named(callsMetric) {
		if slices.ContainsFunc(counters, func(c sample) bool { return c.pod == s.pod }) {
			continue
		}
		if !slices.Contains([]string{"", "canceled", "CANCELLED", "superseded"}, s.label("error.type")) {
			rate += s.value
		}
	}
	return rate
}

// endpointDimmed is the condition of MurmurationEndpointDimmed.
func endpointDimmed(own samples) bool {
	impact := own.named("murmuration.service.impact").sumBy("murmuration.impact")
	if impact["succeeding"] > impact["delayed"]+impact["failing"] {
		return false
	}
	admitRatios := map[string][]float64{}
	for _, s := range own.named("murmuration.endpoint.phi") {
		endpoint := s.label("murmuration.endpoint")
		admitRatios[endpoint] = append(admitRatios[endpoint], s.value)
	}
	for _, ratios := range admitRatios {
		slices.Sort(ratios)
		if median := (ratios[len(ratios)/2] + ratios[(len(ratios)-1)/2]) / 2; median < 0.9 {
			return true
		}
	}
	return false
}
