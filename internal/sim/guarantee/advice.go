package guarantee

import (
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/sim"
)

// These constants define how long verdicts are valid, and how advice fades without them. They are
// copied from the design on purpose, and not taken from the code under test.
const (
	restrictiveValidity = 5 * time.Second         // validity of a verdict that restricts or grants something
	closedValidity      = 15 * time.Second        // validity of a verdict that does neither
	fadeSlack           = 1300 * time.Millisecond // one step of the fading, and a tick until it shows
)

// verdictLog is the reference model of the verdicts that a member has received from its
// aggregators.
type verdictLog struct {
	incarnation    uint64
	self           string
	decoder        wire.Decoder
	members        map[string]bool
	aggregators    [][]string                 // by service
	verdicts       map[place]map[string]entry // newest verdicts, by aggregator
	advice         map[place]*adviceState
	demand         map[place]*demandHistory
	unrestrictedAt map[place]time.Duration // when nothing was last restricted
	unresponsive   map[place]bool          // the member judged it unresponsive, and has not raised the ratio since
}

// entry is the newest verdict of one aggregator.
type entry struct {
	origin     wire.Origin
	asOf       time.Duration // by the member's clock
	admitRatio model.Ratio
	mode       inspect.RetryMode
	shedShare  model.Share // share to shed although the admit ratio is 1, if calls have criticalities
	state      wire.State
	reporters  uint64
	until      time.Duration // end of a pushback, by the member's clock
	ejects     bool          // the endpoint is ejected
	exempts    bool          // it exempts members whose timeout is much longer than the verdict's
	outage     bool          // the shared circuit breaker is open or recovering
}

func (e *entry) fresh(now time.Duration) bool {
	if e.state == wire.Closed && e.admitRatio == model.AdmitAll && e.mode == inspect.RetryAll && !e.ejects && !e.outage {
		return now-e.asOf < closedValidity
	}
	return now-e.asOf < restrictiveValidity
}

// adviceState is a member's advice at the last check, and the state of its fading.
type adviceState struct {
	admitRatio    model.Ratio
	informational bool // the admit ratio was only informational, and so does not fade
	until         time.Duration
	fading        bool          // there are fewer than two fresh verdicts
	since         time.Duration // since when it fades
	held          model.Ratio   // admit ratio at that time
}

func newVerdictLog(w *sim.World, m *sim.Member) *verdictLog {
	b := &verdictLog{
		incarnation: m.Incarnation(), self: m.Name, verdicts: map[place]map[string]entry{}, advice: map[place]*adviceState{},
		demand: map[place]*demandHistory{}, unrestrictedAt: map[place]time.Duration{}, unresponsive: map[place]bool{},
	}
	for p := range places(w) {
		b.verdicts[p] = map[string]entry{}
		b.advice[p] = &adviceState{admitRatio: model.AdmitAll}
		b.demand[p] = &demandHistory{}
	}
	return b
}

// setMembers copies the member's list of members. It drops the verdicts of members that are not
// aggregators according to this list.
func (b *verdictLog) setMembers(w *sim.World, m *sim.Member) {
	b.members = map[string]bool{}
	for _, name := range m.Peers() {
		b.members[name] = true
	}
	list := quorum.List(m.Peers())
	b.aggregators = b.aggregators[:0]
	for _, s := range w.Services() {
		b.aggregators = append(b.aggregators, quorum.Top(list, s.Name))
	}
	for p, verdicts := range b.verdicts {
		for name := range verdicts {
			if !slices.Contains(b.aggregators[p.service], name) {
				delete(verdicts, name)
			}
		}
	}
}

// receive records the verdicts in a message.
func (b *verdictLog) receive(w *sim.World, now time.Duration, data []byte) {
	if _, verdicts := wire.Age(data); !verdicts {
		return
	}
	msg, err := b.decoder.Decode(data)
	if err != nil || msg.Verdicts == nil {
		return
	}
	v := msg.Verdicts
	if v.Origin.Member == b.self || !b.members[v.Origin.Member] {
		return
	}
	for i := range v.Rows {
		row := &v.Rows[i]
		p, ok := find(w, row.Service, row.Endpoint)
		if !ok || !slices.Contains(b.aggregators[p.service], v.Origin.Member) || !row.Concerns("") { // simulated members name no program
			continue
		}
		if old, ok := b.verdicts[p][v.Origin.Member]; ok && !v.Origin.Newer(old.origin) {
			continue
		}
		b.verdicts[p][v.Origin.Member] = entry{
			v.Origin, now - v.Age, max(row.AdmitRatio, 1), row.Mode, row.Back, row.State, row.Reporters, pushbackEnd(now-v.Age, row.Pushback),
			row.Avoid > 0, exempts(w, p, row.CallerTimeout), row.Outage.State != model.NoOutage && row.Outage.State <= model.Failing,
		}
	}
}

// exempts reports whether a verdict for callers with the given timeout exempts the service's
// callers, whose timeout is at least four times as long.
func exempts(w *sim.World, p place, timeout time.Duration) bool {
	return timeout > 0 && w.Service(p.service).Timeout >= 4*timeout
}

func find(w *sim.World, service, endpoint string) (place, bool) {
	for i, s := range w.Services() {
		if s.Name != service {
			continue
		}
		for j, e := range s.Servers {
			if e.Name == endpoint {
				return place{i, j}, true
			}
		}
	}
	return place{}, false
}

// recordOwnDecision records the member's own decision about an endpoint, if it is an aggregator. It
// is called at every tick, and when the member decides between two ticks.
func (b *verdictLog) recordOwnDecision(m *sim.Member, w *sim.World, now time.Duration, p place) {
	if !slices.Contains(b.aggregators[p.service], b.self) {
		return
	}
	s := w.Service(p.service)
	if d, ok := m.Decided(s.Name, s.Servers[p.endpoint].Name); ok {
		e := entry{asOf: now, admitRatio: d.AdmitRatio, mode: d.Mode, shedShare: d.Back, state: d.State, reporters: uint64(d.Reporters), until: pushbackEnd(now, d.Pushback), exempts: exempts(w, p, d.CallerTimeout)}
		for v := range m.Node().Verdicts(0, s.Name, s.Servers[p.endpoint].Name) {
			if v.Origin.Member == b.self {
				e.ejects = v.Row.Avoid > 0 // ejection follows from a comparison with other endpoints
			}
		}
		b.verdicts[p][b.self] = e
		b.unresponsive[p] = d.Reason == aggregator.Unresponsive || b.unresponsive[p] && d.AdmitRatio < model.AdmitAll
	}
}

// checkAdvice checks G3 and G4 for one endpoint. The member's admit ratio and retry mode must each
// be the second most restrictive of its aggregators' fresh verdicts. With fewer than two fresh
// verdicts the advice must fade. A member for which the admit ratio is only informational may
// retry.
func (c *Checker) checkAdvice(w *sim.World, m *sim.Member, p place) {
	b := c.logs[m]
	if b == nil {
		return
	}
	now := m.Local(w.Now())
	a := m.Advice(p.service, p.endpoint)
	was := b.advice[p]
	defer func() { was.admitRatio, was.informational, was.until = a.AdmitRatio, a.Advisory, a.PushbackUntil }()
	c.checkPushback(w, m, p, now, a)
	if len(b.members) < 2 {
		c.checkFading(w, m, p, now, a, 0)
		return
	}

	var ratios []model.Ratio
	var modes []inspect.RetryMode
	var backs []model.Share
	// A verdict may bind only some members: its sole reporter, or those with short timeouts. The
	// log does not know which members those are.
	partial := false
	for _, e := range b.verdicts[p] {
		if e.fresh(now) {
			ratios, modes, backs = append(ratios, e.admitRatio), append(modes, e.mode), append(backs, e.shedShare)
			partial = partial || e.reporters == 1 || e.exempts
		}
	}
	if len(ratios) < 2 {
		c.checkFading(w, m, p, now, a, len(ratios))
		return
	}
	was.fading = false
	slices.Sort(ratios)
	slices.Sort(modes)
	slices.Sort(backs)
	ratio, mode, back := ratios[1], modes[len(modes)-2], backs[len(backs)-2]
	if back > 0 && ratio == model.AdmitAll && a.AdmitRatio < ratio {
		ratio -= model.RatioOf(back.Float())
	}
	if a.Advisory && a.AdmitRatio < model.AdmitAll && back == 0 {
		mode = inspect.RetryAll
	}
	c.check(w, "G3", a.AdmitRatio >= ratio && a.Mode <= mode,
		"%s: admit ratio %.4f, retries %v; no two of its aggregators' fresh verdicts agree on more than %.4f, %v", m.Name, a.AdmitRatio.Float(), a.Mode, ratio.Float(), mode)
	c.check(w, "G3", partial || a.AdmitRatio == ratio && a.Mode == mode,
		"%s: admit ratio %.4f, retries %v; the second most restrictive of its aggregators' fresh verdicts is %.4f, %v", m.Name, a.AdmitRatio.Float(), a.Mode, ratio.Float(), mode)
	c.check(w, "G3", c.unhealthy || liars(w) > 1 || !m.Honest() || m.Tampered() || a.AdmitRatio == model.AdmitAll,
		"%s: admit ratio %.4f of an endpoint that has been healthy all the time, with %d member(s) broken", m.Name, a.AdmitRatio.Float(), liars(w))
}

// checkEvidence checks that advice in force names its source and its evidence. It checks nothing
// once any message has been forged.
func (c *Checker) checkEvidence(w *sim.World, m *sim.Member, p place) {
	if c.logs[m] == nil {
		return
	}
	a, now := m.Advice(p.service, p.endpoint), m.Local(w.Now())
	why := &a.Evidence
	c.check(w, "why", w.Forged() || !a.InForce() || (why.Aggregator != "") == (a.Source == inspect.SourceCluster) && why.State != wire.Closed.String() && why.Reporters > 0 && why.Outcomes > 0 && a.AsOf <= now,
		"%s: admit ratio %.4f, retries %v as of %v, %v, because of %+v", m.Name, a.AdmitRatio.Float(), a.Mode, a.AsOf, now, *why)
}

// checkFading checks G4. Without two fresh verdicts, the last admit ratio doubles each second. Meanwhile
// there are no retries. If the endpoint was not throttled, nothing may be restricted any more.
func (c *Checker) checkFading(w *sim.World, m *sim.Member, p place, now time.Duration, a *sim.Advice, fresh int) {
	was := c.logs[m].advice[p]
	if !was.fading {
		was.fading, was.since, was.held = true, now, was.admitRatio
		if was.informational {
			was.held = model.AdmitAll
		}
	}
	gone := now - was.since
	if was.held == model.AdmitAll {
		guarantee := "G4"
		if fresh > 0 {
			guarantee = "G3" // a single verdict must not restrict
		}
		c.check(w, guarantee, a.AdmitRatio == model.AdmitAll && a.Mode == inspect.RetryAll,
			"%s: admit ratio %.4f, retries %v, with fewer than two fresh verdicts", m.Name, a.AdmitRatio.Float(), a.Mode)
		return
	}
	least := was.held.Float()
	if steps := math.Floor((gone - fadeSlack).Seconds()) + 1; steps > 0 {
		least = min(least*math.Exp2(steps), 1)
	}
	c.check(w, "G4", a.AdmitRatio >= was.admitRatio && a.AdmitRatio.Float() >= least-1./65535,
		"%s: admit ratio %.4f after %.4f, %v after the last two fresh verdicts; at least %.4f is due", m.Name, a.AdmitRatio.Float(), was.admitRatio.Float(), gone, least)
	most := was.held.Float() * math.Exp2(math.Floor((gone+fadeSlack).Seconds())+1)
	c.check(w, "G4", a.AdmitRatio.Float() <= most+1./65535,
		"%s: admit ratio %.4f, %v after the last two fresh verdicts; at most %.4f is due", m.Name, a.AdmitRatio.Float(), gone, most)
	c.check(w, "G4", a.AdmitRatio == model.AdmitAll || a.Advisory || a.Mode == inspect.RetryNone,
		"%s: retries %v while advice fades", m.Name, a.Mode)
}
