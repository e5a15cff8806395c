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

// add takes a verdict about an endpoint, and the advice in force there.
func (t *verdictSummary) add(service, endpoint string, a *model.Advice, v *member.Verdict) {
	t.ages = append(t.ages, v.Age)
	if !v.Fresh || v.Elsewhere || !a.Coordinated() {
		return // there is no decision of the cluster that it could disagree with
	}
	says, is := opinion(v.Row.Phi, v.Row.Mode), opinion(a.Phi, a.Mode)
	if differ(says, is) {
		t.apart = append(t.apart, Disagreement{Service: service, Endpoint: endpoint, Steward: v.Origin.Member, Says: says, InForce: is})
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
