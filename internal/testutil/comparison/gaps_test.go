package comparison

import (
	"math"
	"slices"
	"time"
)

// knownGaps are the losses that fail the test only if they become more frequent. Delete a row
// when its cause is fixed.
var knownGaps = []struct {
	name    string
	share   float64 // of all worlds; see gapLimit
	applies func(world) bool
	// without removes the cause. A loss that remains without all causes that apply is not excused.
	without func(*world)
	// small limits the gap to a tenth of the calls. Set it if without would also hide other causes.
	small bool
}{
	{
		name:    "the settings end the wait early",
		share:   0.03,
		applies: func(w world) bool { return w.settings != defaults && w.maxWait == 0 && !w.hasHealthyEndpoint() },
		without: func(w *world) { w.maxWait = w.deadline },
	},
	{
		// MaxWait asks for fast failures once an outage has lasted that long. A worker then gets through
		// more of its list than one that the simple client blocks until each deadline.
		name:  "workers fail fast after MaxWait",
		share: 0.001,
		applies: func(w world) bool {
			outlastsMaxWait := w.maxWait > 0 && w.lasts > w.maxWait
			return outlastsMaxWait && w.traffic == workers && !w.hasHealthyEndpoint()
		},
		without: func(w *world) { w.maxWait = w.lasts + w.after },
	},
	{
		// The queue gives up on a lasting overload, and fails its calls. The simple client's calls keep
		// waiting, in its backoff or at the server, so the last ones succeed when the overload ends.
		name:    "the wait ends before the overload does",
		share:   0.001,
		applies: func(w world) bool { return w.fault == overload && w.lasts > w.deadline },
		without: func(w *world) { w.maxWait = w.lasts + w.after },
		small:   true,
	},
	{
		// After such an overload the queue can take seconds to open its window, and until then releases
		// only probes. The last batch expires meanwhile.
		name:    "a batch without an AttemptTimeout is released too late",
		share:   0.001,
		applies: func(w world) bool { return w.fault == overload && w.traffic == batches && w.timeout == 0 },
		without: func(w *world) { w.timeout = w.deadline / 3 },
		small:   true,
	},
	{
		// An error that Group.Do does not recognise is no reason to wait, so only the budget pays for its
		// retry. If many calls fail before slower successes earn tokens, the budget runs out.
		name:  "errors of Group.Do exhaust the retry budget",
		share: 0.001,
		applies: func(w world) bool {
			return w.entry == viaDo && w.topology != pods && (w.fault == flaky || w.fault == unavailable)
		},
		without: func(w *world) { w.entry = viaHTTP },
	},
	{
		// The open breaker uses up most of the deadline. The queue then releases the batch gradually,
		// whereas the simple client sends it at once.
		name:  "a batch is released too late after the OpenTimeout",
		share: 0.001,
		applies: func(w world) bool {
			return w.settings.openTimeout > 0 && w.traffic == batches && !w.hasHealthyEndpoint()
		},
		without: func(w *world) { w.settings.openTimeout = time.Second },
	},
	{
		name:    "slow release of the backlog to a cold server",
		share:   0.001,
		applies: func(w world) bool { return w.topology == single && w.fault == coldStart && w.traffic == batches },
		without: func(w *world) { w.fault = refused },
	},
	{
		// Waiting calls are released only as earlier ones succeed, which takes seconds at a cold server
		// that is slow anyway. The simple client sends them all at once, and has no MaxWait.
		name:    "the backlog for a cold server outlasts MaxWait",
		share:   0.001,
		applies: func(w world) bool { return w.topology == single && w.fault == coldStart && w.maxWait > 0 },
		without: func(w *world) { w.maxWait = w.deadline },
	},
	{
		// The probes then build a backlog, which delays the recovery. A simple client whose breaker stays
		// open for 10 s sends fewer. Slower probes would delay the recovery from every other hang.
		name:    "probes alone overload a tiny server",
		share:   0.001,
		applies: func(w world) bool { return w.fault == overload && w.probeRate() > w.capacity*w.rate },
		without: func(w *world) { w.dropsBacklog = true },
	},
	{
		// The concurrency limiter takes such a latency for a queue, although the server has none.
		name:    "latency rises to over half of the AttemptTimeout",
		share:   0.003,
		applies: func(w world) bool { return w.timeout > 0 && w.highestMedian() > w.timeout/2 },
		without: func(w *world) { w.timeout = 0 },
	},
	{
		// Errors return sooner than successes, so they can form a streak that opens the simple client's
		// breaker. Its writes then go to the standby for a while. Ours tolerates streaks that may be chance.
		name:    "a flaky primary keeps its writes",
		share:   0.001,
		applies: func(w world) bool { return w.fault == flaky && w.hasStandby() && w.writes > 0 },
		without: func(w *world) { w.writes = 0 },
	},
	{
		// A 429 may concern only one customer, so calls leave an endpoint only after 2 s without another
		// response. Workers get through much of their list in that time. Only TestSignals has this fault.
		name:    "writes get 429 until a pause is confirmed",
		share:   0.015,
		applies: func(w world) bool { return w.fault == throttled && w.writes > 0 && w.hasHealthyEndpoint() },
		without: func(w *world) { w.writes = 0 },
	},
	{
		// Responses that break together count as one failure, because they may have shared a connection.
		// One batch therefore does not move the calls. Only TestSignals has this fault.
		name:    "a cut batch counts as one failure",
		share:   0.002,
		applies: func(w world) bool { return w.fault == cut && w.traffic == batches && w.hasHealthyEndpoint() },
		without: func(w *world) { w.traffic = steady },
	},
	{
		// The successes before the fault keep the ratio in the breaker's window low for seconds. The simple
		// client's breaker also opens after six failures in a row. Only TestSignals has this fault.
		name:    "cut responses reach a FailureRatio late",
		share:   0.002,
		applies: func(w world) bool { return w.fault == cut && w.settings.failureRatio > 0 && w.hasHealthyEndpoint() },
		without: func(w *world) { w.settings = defaults },
	},
	{
		// A probe succeeds when its response begins, so the breaker closes again and no call waits. The
		// simple client's breaker judges the whole response. Only TestSignals has this fault.
		name:    "an only endpoint that cuts responses keeps its calls",
		share:   0.002,
		applies: func(w world) bool { return w.fault == cut && w.topology == single },
		without: func(w *world) { w.fault = unavailable },
	},
	{
		// The concurrency limiter takes many slow requests in flight for a queue, and rejects short calls.
		name:    "slow calls look like a queue",
		share:   0.005,
		applies: func(w world) bool { return slices.ContainsFunc(w.beside, flow.isSlow) },
		without: func(w *world) { w.removeFlows(flow.isSlow) },
	},
	{
		// Each attempt occupies a handler beyond its timeout, so retries multiply the load that plain calls
		// cause. Only TestMixedTraffic has such flows.
		name:    "retries of expensive requests fill the server",
		share:   0.005,
		applies: func(w world) bool { return w.timeout > 0 && slices.ContainsFunc(w.beside, flow.isExpensive) },
		without: func(w *world) { w.settings.maxAttempts = 1 },
	},
	{
		// Their failures can open the breaker, which all calls share. Only TestMixedTraffic has such flows.
		name:    "a broken route or job at an only endpoint",
		share:   0.015,
		applies: func(w world) bool { return w.topology == single && slices.ContainsFunc(w.beside, flow.failsAtOnce) },
		without: func(w *world) { w.removeFlows(flow.failsAtOnce) },
	},
}

// unexplainedPodShare is the share of all worlds in which errUnexplainedPod may occur.
const unexplainedPodShare = 0.002

// gapLimit returns how many worlds a gap may excuse: its share, plus three standard deviations.
func gapLimit(worlds int, share float64) int {
	expected := share * float64(worlds)
	return int(math.Ceil(expected + 3*math.Sqrt(expected)))
}

// hasHealthyEndpoint reports whether calls have an alternative to waiting.
func (w world) hasHealthyEndpoint() bool {
	return w.fault == none || w.topology != single && w.fault != overload
}

// probeRate returns the requests a second that the replicas send if no endpoint responds: each
// probes each endpoint every 2 s.
func (w world) probeRate() float64 { return float64(w.replicas*len(w.hosts())) / 2 }

// highestMedian returns the highest median latency of a server that has no queue.
func (w world) highestMedian() time.Duration {
	switch w.fault {
	case slower:
		return seconds(slowerFactor * w.median.Seconds())
	case coldStart:
		return coldFactor * w.median
	default:
		return w.median
	}
}

func (f flow) failsAtOnce() bool { return f.fault == unavailable || f.fault == internalError }
func (f flow) isExpensive() bool { return f.fault == expensive }
func (f flow) isSlow() bool      { return f.slow > 0 }

// removeFlows leaves other copies of the world unchanged.
func (w *world) removeFlows(matches func(flow) bool) {
	w.beside = slices.DeleteFunc(slices.Clone(w.beside), matches)
}
