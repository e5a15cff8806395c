package gossip

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Reasons for Health.Dropped, in addition to those of member.Drop.
const (
	dropOverflow  = "overflow"           // a message: the queue of incoming messages was full
	dropOversized = "oversized"          // a message: it was longer than any valid one
	dropMembers   = "member-refused"     // a member: its name or address was bad, or there were too many members
	dropServices  = "too-many-services"  // a service: this process uses too many
	dropEndpoints = "too-many-endpoints" // an endpoint: its service has too many in use
	dropCasts     = "cast-overflow"      // a broadcast: it was too long, or the queue of outgoing ones was full
)

func (c *cluster) setHealth(h Health, s member.Stats, pruned uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.health, c.stats, c.pruned = h, s, pruned
}

func (c *cluster) Health() Health {
	c.mu.Lock()
	h, stats, pruned, r, closed := c.health, c.stats, c.pruned, c.lastRound, c.closed
	c.mu.Unlock()
	h.Key, h.Shadow = c.keys.Current(), c.shadowOf()
	h.Seeds = append([]Seed(nil), r.seeds...)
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
	c.orders.fill(&h)
	d, t := c.delegate, c.transport.Traffic()
	h.Dropped[dropOverflow] = d.overflow.Load()
	h.Dropped[dropOversized] = d.oversized.Load()
	h.Dropped[dropMembers] = c.roster.Refused()
	h.Dropped[dropServices] = c.refused.Load()
	h.Dropped[dropEndpoints] = c.refusedEndpoints.Load()
	h.Dropped[dropCasts] = pruned
	h.Received = d.received.Load()
	h.PacketsIn, h.PacketsOut = t.PacketsIn, t.PacketsOut
	h.BytesIn, h.BytesOut = t.BytesIn, t.BytesOut
	h.ClockBehind = c.clocks.Behind()
	h.DecryptFailures, h.LabelMismatches = c.decryptFailures(), c.labelMismatches()
	if closed {
		h.Mode, h.Reason, h.Members, h.Coverage = ModeAlone, "this member is closed; working with local rules", 1, 0
	}
	return h
}

// timeouts fills in what Health says about timeouts.
func (w *watcher) timeouts(k *known, h *Health) {
	for _, s := range k.used.All() {
		if m := s.svc.Timing().Misfit(); m != (upstream.Misfit{}) && len(h.TimeoutFaults) < mostShown {
			h.TimeoutFaults = append(h.TimeoutFaults, TimeoutFault{Service: s.name, AttemptTimeout: m.Timeout, CallersWait: m.Waits, AnswersTake: m.Takes})
		}
	}
}

func opinion(phi model.Phi, m coord.Mode) Opinion {
	return Opinion{Phi: phi.Float(), Retries: m.String()}
}

func differ(o, p Opinion) bool {
	return o.Retries != p.Retries || (o.Phi < 1) != (p.Phi < 1) || o.Phi > p.Phi*apart || p.Phi > o.Phi*apart
}

const (
	apart     = 2.0 // factor between two phi that makes them differ; phi can double at once, so less may only mean that one steward spoke later
	mostShown = 64  // the most disagreements that Health lists, and the most drifts
)

// verdictSummary collects what Health says about verdicts.
type verdictSummary struct {
	ages  []time.Duration
	apart []Disagreement
}

// add takes all verdicts about one endpoint.
//
// It compares them with each other, and not with the advice in force. A member that has enough
// traffic follows its own concurrency limit instead of the verdicts, so its advice can differ from
// verdicts that are unanimous.
func (t *verdictSummary) add(service, endpoint string, verdicts []member.Verdict) {
	counts := func(v *member.Verdict) bool { return v.Fresh && !v.Elsewhere }
	phis, modes := make([]model.Phi, 0, quorum.Stewards), make([]coord.Mode, 0, quorum.Stewards)
	for i := range verdicts {
		v := &verdicts[i]
		t.ages = append(t.ages, v.Age)
		if counts(v) {
			phis, modes = append(phis, v.Row.Phi), append(modes, v.Row.Mode)
		}
	}
	if len(phis) < 2 {
		return // the cluster has decided nothing
	}
	slices.Sort(phis)
	slices.Sort(modes)
	agreed := opinion(phis[1], modes[len(modes)-2]) // the second most restrictive of each
	for i := range verdicts {
		v := &verdicts[i]
		if says := opinion(v.Row.Phi, v.Row.Mode); counts(v) && differ(says, agreed) {
			t.apart = append(t.apart, Disagreement{Service: service, Endpoint: endpoint, Steward: v.Origin.Member, Says: says, InForce: agreed})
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

func (t *verdictSummary) tell(h *Health) {
	slices.Sort(t.ages)
	h.VerdictAgeP50, h.VerdictAgeP99 = t.percentile(.5), t.percentile(.99)
	slices.SortFunc(t.apart, func(a, b Disagreement) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Steward, b.Steward))
	})
	h.Disagree = len(t.apart)
	h.Disagreements = t.apart[:min(len(t.apart), mostShown)]
}
