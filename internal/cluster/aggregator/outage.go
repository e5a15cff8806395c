package aggregator

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// This file has the circuit breaker that the fleet shares.
//
//	closed ──a row of failures──> failing or unresponsive ──one success──> recovering ──> closed
//
// The row counts the failed calls of all reporters since anybody's last success. No reporter counts
// for more than the one with the second most, so a single member cannot open the breaker.

const (
	minFailedCalls  = 8                // length of the shortest row that opens the breaker
	maxFailedCalls  = 400              // the same if nearly all calls have been failing anyway
	falseAlarmRate  = 1e-6             // accepted probability that a row is chance
	rateSamples     = 64               // attempts over which the failure rate is averaged
	maxRowWeight    = 32               // failures of one row that count in that rate, so an outage does not dominate it
	negligibleRate  = 0.01             // failure rate below which the breaker keeps no state
	evidenceExpiry  = 10 * time.Second // without a failure, after which a row or an outage is forgotten
	retestAfter     = 40 * time.Second // after which a breaker that only bans retries closes, so that they are tested
	busyLatencies   = 2                // usual latencies for which in-flight requests may still disprove a row of rejections
	queuedTimeouts  = 5                // timeouts without a success for which a queue at the server explains a row
	distrustFor     = time.Minute      // how long a reporter cannot close the breaker alone after it has done so
	probeRate       = 3.2              // probes a second from the whole fleet
	minStalledRate  = 1.0              // the least of that at an unresponsive endpoint, which may queue the probes
	longStall       = 15 * time.Second // after which minStalledRate no longer applies
	minRecovery     = time.Second      // long enough for every member to hear of a recovery
	maxRecovery     = 5 * time.Second  // after which all members release their calls
	minReleases     = 8                // members that may begin to release calls in the first tick of a recovery
	contendersRise  = 0.7              // weight of a tick in the average of contenders if it has more of them
	contendersDecay = 0.25             // the same if it has fewer
)

// breaker is a steward's state of the shared circuit breaker. It exists only while attempts fail.
type breaker struct {
	state model.OutageState
	since time.Duration // when the breaker opened, or began to recover

	rowBegan    time.Duration // the last success, or the first failure if that is much later
	lastFailure time.Duration
	fast, slow  float64 // failed attempts in the row
	failureRate float64 // before the row
	calls       float64 // of the fleet since the breaker opened

	// last is the latest tick with a success. It counts in failureRate only after the next success,
	// because its failures may be the beginning of an outage.
	last struct{ ok, failed float64 }

	contenders float64 // members that want to send in a tick, on average
	releases   float64 // members that may begin to release their calls in this tick

	distrusted      string // the last reporter that has closed the breaker against the evidence of the others
	distrustedUntil time.Duration
}

// stepBreaker advances the shared circuit breaker by one tick.
func (s *Steward) stepBreaker(t *Pool, x *seen) model.Outage {
	// Attempts without a timeout never fail by themselves, so those that are overdue count too.
	stalled := t.ok == 0 && x.missing >= nobody && x.waiting >= 2
	if s.breaker == nil {
		if t.fast+t.slow == 0 && !stalled {
			return model.Outage{}
		}
		s.breaker = &breaker{rowBegan: t.now}
	}
	b := s.breaker
	b.countContenders(t)
	for r := range t.all {
		b.calls += r.demand
	}
	if t.fast+t.slow > 0 || stalled {
		b.lastFailure = t.now
	}
	switch {
	case t.ok > 0 || b.acceptsLoneSuccess(t):
		b.succeeded(t, x)
	case t.now-b.lastFailure > evidenceExpiry, b.onlyBansRetries(t):
		b.endRow(t)
		b.state, b.last.failed = model.NoOutage, 0
	default:
		b.fast, b.slow = b.fast+t.fast, b.slow+t.slow
		b.judgeRow(t, x, stalled, &s.room)
	}
	if b.state == model.Recovering {
		b.recover(t.now, x, s.thr())
	}
	if b.state == model.NoOutage && b.fast+b.slow+b.last.failed == 0 && b.failureRate < negligibleRate && t.now >= b.distrustedUntil {
		s.breaker = nil
	}
	if b.state == model.NoOutage && b.slow > 0 {
		return model.Outage{ProbeChance: model.PhiFull} // so that members infer no outage from the timeouts
	}
	return b.outage(t.now, x.wanted)
}

// onlyBansRetries reports whether the breaker has long been open for a fleet that makes so few calls that
// nearly all are probes. It then closes until the next row of failures. Otherwise it would never close for a
// server that fails the first request after a pause, and would serve the retry.
func (b *breaker) onlyBansRetries(t *Pool) bool {
	return (model.Outage{State: b.state}).Down() && t.now-b.since > retestAfter && t.fast > 0 && t.slow == 0 && b.calls <= probeRate*(t.now-b.since).Seconds()
}

// MayInherit reports whether the steward has no evidence of its own against an outage that began before
// it was appointed.
func (s *Steward) MayInherit() bool {
	return s.room.heard == 0 && (s.breaker == nil || s.breaker.since == 0)
}

// Inherit opens the breaker because the other two stewards have. The fleet sends only a few probes then,
// so a row of its own would take seconds, and a rolling restart would close the breaker meanwhile.
func (s *Steward) Inherit(now time.Duration, o model.Outage) {
	contenders := probeRate * Tick.Seconds() / max(o.ProbeChance, 1).Float()
	b := &breaker{state: o.State, since: now, rowBegan: now, lastFailure: now, contenders: contenders}
	if o.State == model.Unresponsive {
		b.slow = minFailedCalls
	} else {
		b.fast = minFailedCalls
	}
	s.breaker = b
}

// confirmed adds up a number over the reporters, of which none counts for more than the second largest.
func confirmed(t *Pool, of func(*part) float64) (sum float64) {
	var most quorum.Largest[float64]
	for r := range t.all {
		sum += of(r)
		most.Add(of(r))
	}
	return sum - most.First + most.Second
}

// judgeRow adds a tick without a success to the row, and opens the breaker if the row is long enough.
func (b *breaker) judgeRow(t *Pool, x *seen, stalled bool, r *room) {
	for p := range t.all {
		v := p.inVain.Get()
		v.failedCalls += max(p.fast+p.slow-p.failedRetries, 0) // the retries of one bad request are no further evidence
		p.inVain.Set(v)
	}
	row := confirmed(t, func(p *part) float64 { return p.inVain.Get().failedCalls })
	kind := model.Failing
	if b.slow > b.fast || stalled {
		kind = model.Unresponsive
	}
	// A full server rejects requests while it works on others, and may complete none for a while.
	busy := kind == model.Failing && x.under >= 1 && t.now-b.rowBegan < busyLatencies*seconds(r.mean)
	// An overloaded server misses all timeouts until its queue is shorter, which the concurrency limits see to.
	queued := kind == model.Unresponsive && r.queued > 0 && r.queued == r.heard && t.now-r.queued < queuedTimeouts*seconds(x.timeout)
	switch {
	case (model.Outage{State: b.state}).Down():
		b.state = kind
	case queued:
	case stalled || row >= unlikelyRow(b.failureRate) && !busy:
		b.state, b.since, b.calls = kind, t.now, 0
	}
}

// unlikelyRow returns how many failures in a row chance does not explain at a failure rate.
func unlikelyRow(rate float64) float64 {
	return min(max(math.Log(falseAlarmRate)/math.Log(min(rate, 0.99)), minFailedCalls), maxFailedCalls)
}

// acceptsLoneSuccess reports whether a success that the pool has ignored, because all other reporters
// time out, ends the outage. A member that lies can thus close the breaker once in distrustFor.
func (b *breaker) acceptsLoneSuccess(t *Pool) bool {
	if !(model.Outage{State: b.state}).Down() {
		return false
	}
	for r := range t.all {
		if r.ok > 0 && (r.Name() != b.distrusted || t.now >= b.distrustedUntil) {
			b.distrusted, b.distrustedUntil = r.Name(), t.now+distrustFor
			return true
		}
	}
	return false
}

// succeeded takes in a tick with a success.
func (b *breaker) succeeded(t *Pool, x *seen) {
	if n := b.last.ok + b.last.failed; n > 0 {
		b.addOutcomes(n, b.last.failed/n)
	}
	b.addOutcomes(min(b.fast+b.slow, maxRowWeight), 1)
	b.last.ok, b.last.failed = t.ok, t.fast+t.slow
	b.endRow(t)
	if (model.Outage{State: b.state}).Down() {
		b.state, b.since, b.releases = model.Recovering, t.now, max(minReleases, x.wanted*Tick.Seconds())
	}
}

// addOutcomes adds n attempts, of which the given share has failed, to the failure rate.
func (b *breaker) addOutcomes(n, share float64) {
	b.failureRate = share + (b.failureRate-share)*math.Exp(-n/rateSamples)
}

func (b *breaker) endRow(t *Pool) {
	b.rowBegan, b.fast, b.slow = t.now, 0, 0
	for r := range t.all {
		v := r.inVain.Get()
		v.failedCalls = 0
		r.inVain.Set(v)
	}
}

// recover is the fleet's slow start. The wait queue of each member paces its own calls by the latency
// that it sees, but its first call comes without that feedback, so the members must not all start at once.
func (b *breaker) recover(now time.Duration, x *seen, slowFrom float64) {
	switch age := now - b.since; {
	case age >= maxRecovery, age >= minRecovery && b.releases >= b.contenders:
		b.state = model.NoOutage
	case age > 0 && x.latency <= slowFrom:
		b.releases *= 2
	}
}

// countContenders averages how many members have a call to send in a tick.
func (b *breaker) countContenders(t *Pool) {
	n := 0.0
	for r := range t.all {
		n += max(min(r.demand, 1), min(r.probeDemand, 2)) // a report may cover a little more than a tick
	}
	weight := contendersDecay
	if n > b.contenders {
		weight = contendersRise
	}
	b.contenders += weight * (n - b.contenders)
}

// outage returns the verdict. wanted is the fleet's calls a second.
func (b *breaker) outage(now time.Duration, wanted float64) model.Outage {
	perTick := probeRate * Tick.Seconds()
	switch b.state {
	case model.NoOutage:
		return model.Outage{}
	case model.Recovering:
		perTick = b.releases
	case model.Unresponsive:
		least := minStalledRate
		if now-b.since > longStall {
			least = tries
		}
		perTick = min(max(triesOf*wanted, least), probeRate) * Tick.Seconds()
	case model.Failing:
	}
	return model.Outage{State: b.state, ProbeChance: max(model.PhiOf(perTick/max(b.contenders, 0.01)), 1)}
}
