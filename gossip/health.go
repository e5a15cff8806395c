package gossip

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Reasons for diagnostics.Health.Dropped, in addition to those of member.Drop.
const (
	dropOverflow   = "overflow"           // a message: the queue of incoming messages was full
	dropOversized  = "oversized"          // a message: it was longer than any valid one
	dropMembers    = "member-refused"     // a member: its name or address was bad, or there were too many members
	dropServices   = "too-many-services"  // a service: this process uses too many
	dropEndpoints  = "too-many-endpoints" // an endpoint: its service has too many in use
	dropBroadcasts = "cast-overflow"      // a broadcast: it was too long, or the outgoing queue was full
)

func (c *cluster) setHealth(h diagnostics.Health, s member.Stats, pruned uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.health = h
	c.stats = s
	c.pruned = pruned
}

func (c *cluster) Health() diagnostics.Health {
	c.mu.Lock()
	h := c.health
	stats := c.stats
	pruned := c.pruned
	r := c.lastRound
	closed := c.closed
	c.mu.Unlock()
	h.RootCauses = cloneRootCauses(h.RootCauses)
	h.Key = c.keys.Current()
	h.Shadow = c.shadowReason()
	h.Seeds = append([]diagnostics.Seed(nil), r.seeds...)
	if r.err != nil {
		h.SeedError = r.err.Error()
	}
	h.Repeated = stats.Repeated
	h.Malformed = make(map[string]uint64, wire.NumErrorKinds)
	for k, n := range stats.Malformed {
		h.Malformed[wire.ErrorKind(k).String()] = n
	}
	h.Dropped = make(map[string]uint64, int(member.NumDrops)+6)
	for d, n := range stats.Dropped {
		h.Dropped[member.Drop(d).String()] = n
	}
	c.overrides.fillHealth(&h)
	d := c.delegate
	t := c.transport.Traffic()
	h.Dropped[dropOverflow] = d.overflow.Load()
	h.Dropped[dropOversized] = d.oversized.Load()
	h.Dropped[dropMembers] = c.roster.Refused()
	h.Dropped[dropServices] = c.refusedServices.Load()
	h.Dropped[dropEndpoints] = c.refusedEndpoints.Load()
	h.Dropped[dropBroadcasts] = pruned
	h.Received = d.received.Load()
	h.PacketsIn, h.PacketsOut = t.PacketsIn, t.PacketsOut
	h.BytesIn, h.BytesOut = t.BytesIn, t.BytesOut
	h.ClockBehind = c.clocks.Behind()
	h.DecryptFailures = c.decryptFailures()
	h.LabelMismatches = c.labelMismatches()
	if closed {
		h.Mode = ModeAlone
		h.Reason = "this member is closed; working with local rules"
		h.Members = 1
		h.Coverage = 0
		h.RootCauses = nil
	}
	return h
}

// checkTimeouts sets h.TimeoutFaults.
func (w *watcher) checkTimeouts(k *driverState, h *diagnostics.Health) {
	for _, s := range k.used.All() {
		if m := s.svc.Timing().Mismatch(); m != (upstream.TimeoutMismatch{}) && len(h.TimeoutFaults) < maxListed {
			h.TimeoutFaults = append(h.TimeoutFaults, diagnostics.TimeoutFault{Service: s.name, AttemptTimeout: m.Timeout, CallersWait: m.CallerTimeout, AnswersTake: m.Latency})
		}
	}
}

// retryMode returns which retries a verdict allows. An open shared breaker allows none.
func retryMode(v *member.Verdict) inspect.RetryMode {
	if v.Row.Outage.Down() {
		return inspect.RetryNone
	}
	return v.Row.Mode
}

func differ(o, p diagnostics.Opinion) bool {
	if o.Retries != p.Retries {
		return true
	}
	if (o.AdmitRatio < 1) != (p.AdmitRatio < 1) {
		return true // Only one of them throttles.
	}
	return o.AdmitRatio > p.AdmitRatio*disagreementFactor || p.AdmitRatio > o.AdmitRatio*disagreementFactor
}

const (
	// disagreementFactor is the factor by which two admit ratios must differ to disagree. The ratio
	// can double in one step, so a smaller difference may only mean that one verdict is newer.
	disagreementFactor = 2.0
	// maxListed limits the length of lists in Health, such as Disagreements and PolicyDrift.
	maxListed = 64
)

// verdictSummary accumulates the ages of verdicts and their disagreements for Health.
type verdictSummary struct {
	ages          []time.Duration
	disagreements []diagnostics.Disagreement
}

// add records all verdicts about one endpoint.
//
// It compares them with each other, and not with the advice in force. A member that has enough
// traffic follows its own concurrency limit instead of the verdicts, so its advice can differ from
// verdicts that are unanimous.
func (t *verdictSummary) add(service, endpoint string, verdicts []member.Verdict) {
	counts := func(v *member.Verdict) bool { return v.Fresh && !v.Elsewhere }
	ratios := make([]model.Ratio, 0, quorum.Aggregators)
	modes := make([]inspect.RetryMode, 0, quorum.Aggregators)
	for i := range verdicts {
		v := &verdicts[i]
		t.ages = append(t.ages, v.Age)
		if counts(v) {
			ratios = append(ratios, v.Row.AdmitRatio)
			modes = append(modes, retryMode(v))
		}
	}
	if len(ratios) < 2 {
		return // the cluster has decided nothing
	}
	slices.Sort(ratios)
	slices.Sort(modes)
	agreed := diagnostics.OpinionOf(ratios[1], modes[len(modes)-2]) // the second most restrictive of each
	for i := range verdicts {
		v := &verdicts[i]
		if says := diagnostics.OpinionOf(v.Row.AdmitRatio, retryMode(v)); counts(v) && differ(says, agreed) {
			t.disagreements = append(t.disagreements, diagnostics.Disagreement{Service: service, Endpoint: endpoint, Aggregator: v.Origin.Member, Says: says, InForce: agreed})
		}
	}
}

// percentile returns the nearest-rank percentile of the ages, which must be sorted.
func (t *verdictSummary) percentile(p float64) time.Duration {
	if len(t.ages) == 0 {
		return 0
	}
	return t.ages[max(int(math.Ceil(p*float64(len(t.ages)))), 1)-1]
}

func (t *verdictSummary) fillHealth(h *diagnostics.Health) {
	slices.Sort(t.ages)
	h.VerdictAgeP50, h.VerdictAgeP99 = t.percentile(.5), t.percentile(.99)
	slices.SortFunc(t.disagreements, func(a, b diagnostics.Disagreement) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Aggregator, b.Aggregator))
	})
	h.Disagree = len(t.disagreements)
	h.Disagreements = t.disagreements[:min(len(t.disagreements), maxListed)]
}
