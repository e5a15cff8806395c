package comparison

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/monitor/labels"
)

// This file checks that an endpoint which routing avoids has a cause in every view. It infers the
// avoidance from where the attempts go, because the library's own account is what it tests.

const (
	avoidanceIntervals = 2   // how many viewIntervals before and after a sample must show the avoidance
	maxAvoidedShare    = 0.2 // an avoided endpoint gets at most this part of its even share
	minEvenShare       = 10  // attempts; with fewer, an endpoint may be passed over by chance
)

// A sample is what the views of a replica showed at one time. Its maps are by endpoint.
type sample struct {
	attempts    map[string]int
	loggedCause map[string]bool
	noCauseIn   map[string][]string // the views other than the log that gave no cause
	summary     string
}

// hooks returns the hooks of the telemetry, which also count the attempts.
func (v *views) hooks() failover.Hooks {
	hooks := v.Failover()
	routed := hooks.Routed
	hooks.Routed = func(ctx context.Context, service, endpoint string, attempt int) {
		v.mu.Lock()
		v.attempts[endpoint]++
		v.mu.Unlock()
		routed(ctx, service, endpoint, attempt)
	}
	return hooks
}

// recordLoggedCause records whether a line gives a cause. The caller holds mu.
func (v *views) recordLoggedCause(line slog.Record) {
	fields := map[string]string{}
	for field := range line.Attrs {
		fields[field.Key] = field.Value.String()
	}
	if fields["cause"] != "" || fields["health_check"] == "failing" {
		v.loggedCause[fields["endpoint"]] = true
	}
}

// addSample records which views give no cause for each endpoint. The caller holds mu.
func (v *views) addSample(status failover.Status, explanation failover.Explanation, metrics *metricdata.ResourceMetrics) {
	noCauseIn := map[string][]string{}
	for _, e := range explanation.Endpoints {
		if !statusHasCause(status, e.URL) {
			noCauseIn[e.URL] = append(noCauseIn[e.URL], "Status")
		}
		if !statusHasCause(explanation.Status, e.URL) {
			noCauseIn[e.URL] = append(noCauseIn[e.URL], "Explain")
		}
		if !metricsHaveCause(metrics, e.URL) {
			noCauseIn[e.URL] = append(noCauseIn[e.URL], "the metrics")
		}
	}
	v.samples = append(v.samples, sample{maps.Clone(v.attempts), maps.Clone(v.loggedCause), noCauseIn, status.Summary})
}

func statusHasCause(status failover.Status, endpoint string) bool {
	return slices.ContainsFunc(status.Endpoints, func(e failover.EndpointStatus) bool { return e.Name == endpoint && e.Cause != "" })
}

func metricsHaveCause(metrics *metricdata.ResourceMetrics, endpoint string) bool {
	for _, point := range seriesOf(metrics, "murmuration.endpoint.unhealthy") {
		name, _ := point.Attributes.Value("murmuration.endpoint")
		cause, _ := point.Attributes.Value("murmuration.cause")
		if name.AsString() == labels.Short(endpoint) && point.Value > 0 {
			return cause.AsString() != ""
		}
	}
	return false
}

// checkCauses reports the first sample in which an avoided endpoint lacks a cause. It must be called
// once the calls have ended.
func (v *views) checkCauses(w world) error {
	if w.topology == pods && w.hasUnevenLatency() {
		return nil // load balancing alone can keep attempts from a healthy pod
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := avoidanceIntervals; i+avoidanceIntervals < len(v.samples); i++ {
		earlier, now, later := v.samples[i-avoidanceIntervals], v.samples[i], v.samples[i+avoidanceIntervals]
		for _, endpoint := range w.avoidedBetween(earlier, now) {
			if !slices.Contains(w.avoidedBetween(now, later), endpoint) {
				continue // it may have recovered just before the sample
			}
			missing := now.noCauseIn[endpoint]
			// The log waits to see whether a problem lasts.
			if !later.loggedCause[endpoint] && !later.loggedCause[""] {
				missing = append(missing, "the log")
			}
			if len(missing) > 0 {
				return fmt.Errorf("%v after the fault began, %s is avoided without a cause in %s; the summary is %q",
					time.Duration(i+1)*viewInterval-w.before, endpoint, strings.Join(missing, ", "), now.summary)
			}
		}
	}
	return nil
}

// hasUnevenLatency reports whether working endpoints can differ in latency for a long time.
func (w world) hasUnevenLatency() bool {
	if slices.ContainsFunc(w.beside, flow.takesLong) {
		return true
	}
	return w.fault == slower || w.fault == overload
}

// avoidedBetween returns the preferred endpoints that got far less than an even share of the
// attempts between two samples.
func (w world) avoidedBetween(from, to sample) (avoided []string) {
	preferred := w.hosts()
	if w.hasStandby() {
		preferred = preferred[:1]
	}
	total := 0
	for endpoint, n := range to.attempts {
		total += n - from.attempts[endpoint]
	}
	evenShare := float64(total) / float64(len(preferred))
	if evenShare < minEvenShare {
		return nil
	}
	for _, host := range preferred {
		endpoint := protocols[w.entry].url(host)
		if float64(to.attempts[endpoint]-from.attempts[endpoint]) <= maxAvoidedShare*evenShare {
			avoided = append(avoided, endpoint)
		}
	}
	return avoided
}
