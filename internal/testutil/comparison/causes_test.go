package comparison

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// This file checks that an endpoint which routing avoids has a cause in every view. It infers the
// avoidance from where the attempts go, because the library's own account is what it tests.

const (
	avoidanceIntervals = 2   // how many viewIntervals before and after a sample must show the avoidance
	maxAvoidedShare    = 0.2 // an avoided endpoint gets at most this part of its even share
	minEvenShare       = 10  // attempts; with fewer, an endpoint may be passed over by chance

	// podLogIntervals is for how many samples in a row a pod must be avoided before the log has to
	// name it. The log ignores a pod that restarts without harm to calls.
	podLogIntervals = 4
)

// errUnexplainedPod is left to TestRelease, which compares how often it occurs. Load balancing passes over a flaky pod, so the failures that a verdict
// needs can take long. The pod can also be restored before it has been ejected for the 15 s after which
// the log names it. Those 15 s also begin again if a probe fails between two batches, because the log
// then sees only failures, and takes the next successes for the end of an outage.
var errUnexplainedPod = errors.New("a faulty pod is avoided before it has a cause")

// A sample is what the views of a replica showed at one time. Its maps are by endpoint.
type sample struct {
	attempts    map[string]int
	loggedCause map[string]bool
	noCauseIn   map[string][]string // the views other than the log that gave no cause
	lessWeight  map[string]bool     // Explain says that the balancer moves calls away because of load
	summary     string
	calls       int // first attempts so far
}

// hooks returns the hooks of the telemetry, which also count the attempts.
func (v *views) hooks() failover.Hooks {
	hooks := v.Failover()
	routed := hooks.Routed
	hooks.Routed = func(ctx context.Context, service, endpoint string, attempt int) {
		v.recordAttempt(endpoint, attempt)
		routed(ctx, service, endpoint, attempt)
	}
	return hooks
}

func (v *views) recordAttempt(endpoint string, attempt int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.attempts[endpoint]++
	if attempt > 1 {
		return
	}
	v.called = append(v.called, endpoint)
}

// calledAround returns the endpoints of the calls just before and just after a sample. They include
// an endpoint that routing had restored at that time. The caller holds mu.
func (v *views) calledAround(w world, s sample) []string {
	n := 1
	if w.topology == pods {
		n = 2 * len(w.hosts()) // Pods take turns, and one may lose its turn to a less busy one.
	}
	return v.called[max(s.calls-n, 0):min(s.calls+n, len(v.called))]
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
	lessWeight := map[string]bool{}
	for _, e := range explanation.Endpoints {
		lessWeight[e.Name] = e.Part != 0
		if causeIn(status, e.Name) == "" {
			noCauseIn[e.Name] = append(noCauseIn[e.Name], "Status")
		}
		if causeIn(explanation.Status, e.Name) == "" {
			noCauseIn[e.Name] = append(noCauseIn[e.Name], "Explain")
		}
		if !metricsHaveCause(metrics, e.Name) && !shownAsRecovering(status, metrics, e.Name) {
			noCauseIn[e.Name] = append(noCauseIn[e.Name], "the metrics")
		}
	}
	v.samples = append(v.samples, sample{
		attempts: maps.Clone(v.attempts), loggedCause: maps.Clone(v.loggedCause), noCauseIn: noCauseIn, lessWeight: lessWeight,
		summary: status.Summary, calls: len(v.called),
	})
}

// causeIn returns the cause that a status gives for an endpoint, or "".
func causeIn(status failover.Status, endpoint string) string {
	for _, e := range status.Endpoints {
		if e.Name == endpoint {
			return string(e.Cause)
		}
	}
	return ""
}

func metricsHaveCause(metrics *metricdata.ResourceMetrics, endpoint string) bool {
	for _, point := range seriesOf(metrics, "murmuration.endpoint.unhealthy") {
		name, _ := point.Attributes.Value("murmuration.endpoint")
		cause, _ := point.Attributes.Value("murmuration.cause")
		if name.AsString() == publicname.Label(serviceName, endpoint) && point.Value > 0 {
			return cause.AsString() != ""
		}
	}
	return false
}

// These are values of package inspect. TestRelease compiles the tests with a release that lacks that package.
const (
	causeRecovering = "recovering"
	impactFailing   = "failing"
)

// shownAsRecovering reports whether the status and the metrics agree that an ejected endpoint works
// again. It is not unhealthy then, so only the gauge of the ejections has it.
func shownAsRecovering(status failover.Status, metrics *metricdata.ResourceMetrics, endpoint string) bool {
	inStatus := causeIn(status, endpoint) == causeRecovering
	for _, point := range seriesOf(metrics, "murmuration.endpoint.avoided") {
		fault, _ := point.Attributes.Value("murmuration.fault")
		if fault.AsString() == causeRecovering && point.Value > 0 {
			return inStatus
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
	avoidedFor := map[string]int{} // samples in a row
	var unexplained error
	// After the last phase only the slowest workers of a pool remain. They have so few requests in
	// flight that one slow response can keep their attempts from a pod.
	samples := min(len(v.samples), int((w.before+w.lasts+w.after)/viewInterval))
	for i := avoidanceIntervals; i+avoidanceIntervals < samples; i++ {
		earlier, now, later := v.samples[i-avoidanceIntervals], v.samples[i], v.samples[i+avoidanceIntervals]
		sinceFault := time.Duration(i+1)*viewInterval - w.before
		for n, host := range w.hosts() {
			endpoint := protocols[w.entry].url(host)
			byLoadBalancing := now.lessWeight[endpoint] || w.maySeemSlow(n, sinceFault)
			passedOver := byLoadBalancing && slices.Contains(now.noCauseIn[endpoint], "Status")
			if passedOver || w.checksOverload(n) || !v.needsCause(w, endpoint, earlier, now, later) {
				avoidedFor[endpoint] = 0
				continue
			}
			avoidedFor[endpoint]++
			missing := now.noCauseIn[endpoint]
			// The log waits to see whether a problem lasts.
			logged := later.loggedCause[endpoint] || later.loggedCause[""]
			logIsDue := w.topology != pods || avoidedFor[endpoint] >= podLogIntervals
			if logIsDue && !logged {
				missing = append(missing, "the log")
			}
			if w.isFlakyPod(n) && causeIsLate(missing) {
				unexplained = errUnexplainedPod
				continue
			}
			if w.isHangingPod(n) && w.traffic == batches && lacksOnlyTheLog(missing) {
				unexplained = errUnexplainedPod
				continue
			}
			if len(missing) > 0 {
				return fmt.Errorf("%v after the fault began, %s is avoided without a cause in %s; the summary is %q",
					sinceFault, endpoint, strings.Join(missing, ", "), now.summary)
			}
		}
	}
	return unexplained
}

func (w world) isFlakyPod(n int) bool   { return w.topology == pods && w.fault == flaky && n == 0 }
func (w world) isHangingPod(n int) bool { return w.topology == pods && w.fault == hang && n == 0 }

func lacksOnlyTheLog(missing []string) bool { return slices.Equal(missing, []string{"the log"}) }

// causeIsLate reports whether the views without a cause show a delay, and not a contradiction.
func causeIsLate(missing []string) bool {
	return slices.Contains(missing, "Status") || lacksOnlyTheLog(missing)
}

// needsCause reports whether routing judged the endpoint unhealthy at the time of the sample now.
func (v *views) needsCause(w world, endpoint string, earlier, now, later sample) bool {
	if !slices.Contains(w.avoidedBetween(earlier, now), endpoint) {
		return false
	}
	if !slices.Contains(w.avoidedBetween(now, later), endpoint) {
		return false // It may have recovered just before the sample.
	}
	if !slices.Contains(now.noCauseIn[endpoint], "Status") {
		return true // The other views must agree.
	}
	if slices.Contains(v.calledAround(w, now), endpoint) {
		return false // It may have been restored briefly, as after a successful probe or between batches.
	}
	if w.topology != pods {
		return true
	}
	if w.fault == flaky {
		// Load balancing passes over a pod whose last attempt has failed, so the failures that a verdict
		// needs come slowly. The cause must still follow.
		return slices.Contains(later.noCauseIn[endpoint], "Status")
	}
	// Load balancing passes over a pod with one or two missing responses, which are too few for a verdict.
	return w.fault != hang && w.fault != stall
}

// hasUnevenLatency reports whether working endpoints can differ in latency for a long time.
func (w world) hasUnevenLatency() bool {
	if slices.ContainsFunc(w.beside, flow.takesLong) {
		return true
	}
	return w.fault == slower || w.fault == overload
}

// maySeemSlow reports whether pod n has no fault, but a latency with a long tail. After one slow
// response, load balancing can keep a quiet replica's attempts from it for half a minute.
func (w world) maySeemSlow(n int, sinceFault time.Duration) bool {
	faulty := n == 0 && w.fault != none && w.fault != flush && sinceFault >= 0
	return w.topology == pods && w.shape == "lognormal" && !faulty
}

// checksOverload reports whether pod n is the only one that passes its check, and has too few handlers
// for all calls. Its latency then exceeds that of the others, so load balancing moves attempts away.
func (w world) checksOverload(n int) bool {
	onlyOne := w.topology == pods && n == w.badChecks && n == len(w.hosts())-1
	return onlyOne && float64(w.handlers) < w.rate*w.median.Seconds()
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
