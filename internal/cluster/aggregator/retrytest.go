package aggregator

import "math"

const (
	// untestedRejectionRate stands for the share of fast failures without retries until that is measured.
	// Retries drive a full server's share well beyond it within a second. They cure fewer random failures
	// at a load that needs no test.
	untestedRejectionRate = 0.4
	// incurableRejectionRate is the share with retries that needs no comparison. The retry budget cannot
	// pay for so many random failures, and a trial can stall a server that must work to reject a request.
	incurableRejectionRate = 0.67
	// suspectLatencyFactor is the multiple of the baseline latency that a server's short queue must cause.
	// If the latency is unchanged, rejections are cheap or unrelated to load, and a ban only costs calls.
	suspectLatencyFactor = 1.2
	// curedShare is the share of the calls that succeed if retries cure the failures.
	curedShare = 0.85

	// These are standard deviations by which retries must raise the share of fast failures. A ban that
	// ends too early is soon renewed, and one that begins by chance soon ends.
	banDeviations, keepDeviations = 2, 1
	// minTestResponses is the smallest sample for which those deviations mean anything.
	minTestResponses = 20

	// switchTicks is how long the members take to follow a decision.
	switchTicks = 2
	// minBanTicks is the least time for which the share without retries is measured.
	minBanTicks = 6
	// resultTicks is how long a measurement holds. A ban then ends for a trial of retries, and a server
	// that has passed the test may be tested again.
	resultTicks = 120
	// calmTicks is how long a ban outlasts the rejections.
	calmTicks = 4
	// recoveredStreak is how many successes in a row end it sooner, if their latency is normal.
	recoveredStreak = 12
	// forgetTicks is the time without rejections after which the measurements are dropped.
	forgetTicks = 40

	// tallyDecay makes a tally cover about five seconds.
	tallyDecay = 0.95
)

// retryTest decides whether the fleet's retries are off, by comparing its results with and without them.
// Retries leave the share of random failures as it is, but drive up a full server's share of rejections.
//
// The chance variation of the load, which shedDetector uses, is too small for that below about 50 calls a
// second, and shrinks further once retries are off. So this test varies the load itself. A suspicion turns
// retries off, and they stay off only if that lowers the share.
type retryTest struct {
	with, without tally // each is from the latest period of its kind
	banned        bool
	confirmed     bool    // the ban rests on a measurement without retries, and not only on a suspicion
	age           int     // ticks since banned has changed
	calm          int     // ticks in a row with hardly any rejection
	streak        float64 // successes since the last tick with a rejection
}

// tally has the decaying sums of a period's ticks.
type tally struct {
	calls, ok, fast float64
	latency         float64 // seconds that the successes have taken
}

func (t *tally) add(obs *observation) {
	t.calls = tallyDecay*t.calls + obs.demand*Tick.Seconds()
	t.ok = tallyDecay*t.ok + obs.ok
	t.fast = tallyDecay*t.fast + obs.fast
	t.latency = tallyDecay*t.latency + obs.latency*obs.ok
}

// mayQueue reports whether the mean latency could include the wait in a short queue. Retries also raise the
// share of failures that a broken path or member causes, so the test is valid only with such a queue.
func (t *tally) mayQueue(baseline float64) bool {
	return t.latency > suspectLatencyFactor*baseline*t.ok
}

func (t *tally) responses() float64 { return t.ok + t.fast }

// bansRetries reports whether retries are off. r may be nil.
func (r *retryTest) bansRetries() bool { return r != nil && r.banned }

// step applies a tick to r, which may be nil, and returns the test, or nil if none is needed. share is the
// smoothed share of fast failures.
func (r *retryTest) step(obs *observation, share float64) *retryTest {
	if share > outageRejectionRate {
		return nil
	}
	if r == nil && share <= minRejectionRate {
		return nil
	}
	if r == nil {
		r = &retryTest{age: switchTicks}
	}
	r.record(obs, share)
	switch {
	case r.calm >= forgetTicks:
		return nil
	case r.banned && r.endsBan(obs):
		*r = retryTest{without: r.without}
	case !r.banned && r.beginsBan(obs):
		*r = retryTest{with: r.with, banned: true, confirmed: r.without.responses() > 0}
	case !r.banned && r.age >= resultTicks:
		r.without = tally{}
	}
	return r
}

func (r *retryTest) record(obs *observation, share float64) {
	r.age++
	r.streak += obs.ok
	if obs.fast > 0 {
		r.streak = 0
	}
	r.calm++
	if share >= negligibleRejectionRate {
		r.calm = 0
	}
	switch {
	case r.age <= switchTicks && !r.banned:
	case r.age > switchTicks && r.banned:
		r.without.add(obs)
	case r.calm == 0: // Otherwise there is nothing to retry.
		r.with.add(obs)
	}
}

func (r *retryTest) endsBan(obs *observation) bool {
	if r.streak >= recoveredStreak && obs.latency <= suspectLatencyFactor*obs.baseline {
		return true // The overload is over, and each tick of delay lets waiting calls expire.
	}
	if r.calm >= calmTicks || r.age >= resultTicks {
		return true
	}
	if r.age < minBanTicks {
		return false
	}
	if r.with.fast > incurableRejectionRate*r.with.responses() {
		return false
	}
	if !r.confirmed {
		return true // The first share is too high if the server has just become slower, since successes lag.
	}
	return r.rise() < keepDeviations
}

func (r *retryTest) beginsBan(obs *observation) bool {
	if obs.ok == 0 || !hasQuorum(obs.rejected) {
		return false
	}
	if !r.with.mayQueue(obs.baseline) {
		return false
	}
	if r.with.responses() < minTestResponses {
		return false
	}
	if r.with.fast <= minRejectionRate*r.with.responses() {
		return false
	}
	if r.with.ok >= curedShare*r.with.calls {
		return false
	}
	return r.rise() > banDeviations
}

// rise returns by how many standard deviations retries have raised the share of fast failures.
func (r *retryTest) rise() float64 {
	n, m := r.with.responses(), r.without.responses()
	if n == 0 {
		return 0
	}
	with := r.with.fast / n
	if m == 0 {
		return (with - untestedRejectionRate) / math.Sqrt(maxVariance/n)
	}
	return (with - r.without.fast/m) / math.Sqrt(maxVariance/n+maxVariance/m)
}

// maxVariance is the largest variance of an outcome that is either 0 or 1.
const maxVariance = 0.25
