package comparison

import "math"

// knownGaps are the losses that fail the test only if they become more frequent. Delete a row
// when its cause is fixed.
var knownGaps = []struct {
	name    string
	share   float64 // of all worlds; see gapLimit
	applies func(world) bool
	// without removes the cause. A loss that remains in the changed world is not excused.
	without func(*world)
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
		name:    "slow release of the backlog to a cold server",
		share:   0.001,
		applies: func(w world) bool { return w.topology == single && w.fault == coldStart && w.traffic == batches },
		without: func(w *world) { w.fault = refused },
	},
	{
		// The probes then build a backlog, which delays the recovery. A simple client whose breaker stays
		// open for 10 s sends fewer. Slower probes would delay the recovery from every other hang.
		name:    "probes alone overload a tiny server",
		share:   0.001,
		applies: func(w world) bool { return w.fault == overload && w.probeRate() > w.capacity*w.rate },
		without: func(w *world) { w.dropsBacklog = true },
	},
}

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
