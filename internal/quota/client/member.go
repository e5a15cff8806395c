// Package client is the part of a quota that only a process needs which makes calls: it says when they may go. The comment of
// package quota has the rules. Every member of a cluster may become a steward, but only programs with a quota link this package.
package client

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// rests is how long after its last call a member rests.
const rests = 2 * time.Second

// Member is a client's part in a quota: it says when calls may go, and tells the stewards what they need to know. It is not
// safe for concurrent use. See calls.go for the side of the calls.
type Member struct {
	limit  limits.Limit
	rate   float64 // that the limit allows a second
	burst  float64
	learns bool // the limit is not known but from headers
	safe   bool
	seed   uint64 // for random numbers

	headers headers
	spare   float64 // a second, that could be sent by what is left
	spareAt time.Duration

	live, missing int
	stewards      []string
	heard         []heard // at most one level of each steward
	before        before

	bucket bucket
	line   line
	under  float64 // calls under way, if the limit is one on them
	demand demand  // over a tick
	uses   demand  // over some seconds, to tell people
	sums   limits.Sums
	pause  pause

	calledAt time.Duration
	last     quota.Report
	lastAt   time.Duration
	goodbyes int  // reports that are yet to say that it rests
	asking   bool // a call needs an answer from the stewards
	askedAt  time.Duration
	counted  float64 // the want that two stewards have counted

	looked  time.Duration // when the law was last asked
	lawful  float64       // what it said
	law     quota.Law     // for a member that is alone
	lawSums limits.Sums
}

// heard is the level that a steward has told.
type heard struct {
	by string
	at time.Duration
	quota.Answer
}

// before is how things were when members began to go missing. Stewards that are appointed since then cannot know how many others are
// cut off, and would give out their parts too. So their levels count only up to the one from before.
type before struct {
	stewards []string
	level    float64
	until    time.Duration // by then all that are cut off have been found missing
}

// Config has the settings of a Member.
type Config struct {
	Limit limits.Limit
	Safe  bool   // send no more than the stewards have counted
	Seed  uint64 // any random number
}

// NewMember returns a member that is alone: the whole limit is its own until Meet names others.
func NewMember(now time.Duration, c Config) *Member {
	m := &Member{safe: c.Safe, seed: c.Seed, live: 1, lastAt: now - quota.LongAgo, calledAt: now - quota.LongAgo, askedAt: now - quota.LongAgo, law: quota.NewLaw(now)}
	m.headers.at, m.spareAt = now-quota.LongAgo, now
	m.pause.until, m.before.until = now, now
	m.bucket.at, m.demand, m.uses = now, demand{over: quota.Tick.Seconds(), at: now}, demand{over: 2, at: now}
	m.SetLimit(now, c.Limit)
	return m
}

// SetLimit replaces the limit. The zero Limit is learned from the vendor.
func (m *Member) SetLimit(now time.Duration, l limits.Limit) {
	m.learns = !l.Known()
	if !l.Held() {
		m.under = 0 // nobody says any more when these calls end
	}
	m.adopt(now, l, limits.Rate(l))
}

func (m *Member) adopt(now time.Duration, l limits.Limit, rate float64) {
	m.bucket.fill(now)
	first := m.rate == 0
	m.limit, m.rate, m.burst = l, rate, burst(l)
	m.obey(now)
	m.bucket.size = m.most()
	if first {
		m.bucket.tokens = m.bucket.size
		if l.Burst == 0 { // others may have used the rest
			m.bucket.tokens = max(rate, 1)
		}
	}
	m.bucket.tokens = min(m.bucket.tokens, m.bucket.size)
}

// Meet tells the member who the stewards are, how many members live, itself included, and how many are missing that did
// not leave.
func (m *Member) Meet(now time.Duration, live, missing int, stewards []string) {
	switch {
	case missing == 0 || len(m.stewards) == 0 || m.limit.Held():
		m.before.until = now
	case missing > m.missing && now < m.before.until:
		m.before.until = now + quota.Missed
	case missing > m.missing:
		level, _ := m.level(now)
		m.before = before{m.stewards, level, now + quota.Missed}
	}
	m.live, m.missing, m.stewards, m.looked = max(live, 1), missing, stewards, now-quota.LongAgo
	kept := m.heard[:0]
	for _, h := range m.heard {
		for _, name := range stewards {
			if h.by == name {
				kept = append(kept, h)
			}
		}
	}
	m.heard = kept
	m.bucket.fill(now)
	m.bucket.size = m.most()
	m.bucket.tokens = min(m.bucket.tokens, m.bucket.size)
}

// Told takes in what a steward has answered. Then ask Next whether calls may go now.
func (m *Member) Told(now time.Duration, by string, a quota.Answer) {
	if a.Opens && !m.pause.asked && now-m.pause.from > quota.Epoch {
		m.pause.open(now)
	}
	at := slices.IndexFunc(m.heard, func(h heard) bool { return h.by == by })
	if at < 0 {
		if !slices.Contains(m.stewards, by) {
			return
		}
		at = len(m.heard)
		m.heard = append(m.heard, heard{})
	}
	m.heard[at] = heard{by, now, a}
	answers := 0
	for i := range m.heard {
		if m.heard[i].at >= m.lastAt {
			answers++
		}
	}
	if answers > 1 {
		m.counted = m.last.Want
	}
}

func (m *Member) alone() bool { return m.live < 2 && !m.limit.Held() }

// level returns how much this member may send a second: the second largest of what the stewards say. It returns false if
// fewer than two have spoken lately, and for a member that is alone.
func (m *Member) level(now time.Duration) (float64, bool) {
	if m.live < 2 {
		return 0, false
	}
	var level quorum.Largest[float64]
	fresh := 0
	for i := range m.heard {
		if h := &m.heard[i]; now-h.at < quota.Lease && (!m.limit.Held() || h.at >= m.askedAt) { // each place counts, so what was told before is outdated
			level.Add(m.believed(now, h))
			fresh++
		}
	}
	if fresh < 2 {
		return 0, false
	}
	if m.safe { // no more than was counted for this member
		return min(level.Second, max(m.counted, m.own())), true
	}
	return level.Second, true
}

// believed returns how far a steward's level counts; see before.
func (m *Member) believed(now time.Duration, h *heard) float64 {
	if now >= m.before.until || slices.Contains(m.before.stewards, h.by) {
		return h.Level
	}
	return min(h.Level, max(m.before.level, m.own()))
}

// allowed returns how much this member may send a second, with or without stewards. led says that it is their level.
func (m *Member) allowed(now time.Duration) (rate float64, led bool) {
	if m.alone() {
		if now-m.looked >= look {
			m.count(now)
			m.looked, m.lawful = now, m.law.Rate(1/float64(1+m.missing))
		}
		return m.lawful, false
	}
	m.looked = now
	if rate, led = m.level(now); led {
		return rate, true
	}
	return m.own(), false
}

// look is how often a member that is alone asks the law.
const look = 10 * time.Millisecond

// count feeds the law of a member that is alone.
func (m *Member) count(now time.Duration) {
	m.looked = now - quota.LongAgo
	sent, refused := m.sums.Used-m.lawSums.Used, m.sums.Refused-m.lawSums.Refused
	m.lawSums = m.sums
	if m.law.Count(now, sent, refused, m.unit()) && m.law.Judge(now, m.unit()) {
		m.bucket.tokens = min(m.bucket.tokens, 0)
	}
}

// own is what this member may send a second if it hears nobody: its part of the limit.
func (m *Member) own() float64 {
	if m.rate == 0 {
		return quota.Unlimited
	}
	return m.rate / float64(m.live+m.missing)
}

// most is how much this member may send at once after a rest: its part of the vendor's burst.
func (m *Member) most() float64 {
	if m.live+m.missing == 1 {
		return max(m.law.AtOnce(m.burst), m.unit())
	}
	return max(min(m.burst, max(m.rate, 1))/float64(m.live+m.missing), m.unit()) // the stewards give out the rest
}

// Tick is to be called once a tick. It returns false if there is nothing to report.
func (m *Member) Tick(now time.Duration) (quota.Report, bool) {
	want := m.want(now)
	switch {
	case now-m.calledAt >= rests && m.line.len() == 0 && m.under == 0: // it says that it rests, and says it again
		if m.last.Next > 0 {
			m.goodbyes = 2
		}
		if m.goodbyes--; m.goodbyes < 0 && m.sums.Used <= m.last.Used { // a call may cost more than expected, and be answered only now
			return quota.Report{}, false
		}
	case m.line.len() == 0 && !m.pause.opens && want <= 2*m.last.Want && now-m.lastAt < time.Duration(m.last.Next)*quota.Tick-10*time.Millisecond:
		return quota.Report{}, false
	}
	return m.report(now, false), true
}

// Asks reports whether a call waits for an answer of the stewards. If so, send them what Urgent returns, and do not wait for
// the next tick.
func (m *Member) Asks() bool { return m.asking }

// Urgent returns a report that the stewards answer at once.
func (m *Member) Urgent(now time.Duration) quota.Report { return m.report(now, true) }

func (m *Member) report(now time.Duration, urgent bool) quota.Report {
	rate, burst := m.known()
	r := quota.Report{
		Want: m.want(now), Next: 1, Urgent: urgent,
		Limit: rate, Burst: burst, Windows: windows(m.limit), Held: m.limit.Held(), Safe: m.safe,
		Used: max(m.sums.Used, 0), Refused: m.sums.Refused, Lately: m.sums.Used - m.last.Used,
		Pause: m.pause.reported(now), Unit: m.unit(), Opens: m.pause.opens,
	}
	switch level, led := m.level(now); {
	case r.Held:
		r.Used = m.under
	case now-m.calledAt >= rests && m.line.len() == 0:
		r.Next, r.Want = 0, 0
	case led && m.line.len() == 0 && r.Want*quota.Calm < min(level, m.own()) && m.burst >= m.rate:
		r.Next = quota.Calm
	}
	m.last, m.lastAt, m.asking, m.pause.opens = r, now, false, false
	if urgent {
		m.askedAt = now
	}
	return r
}

// windows reports whether the vendor counts in windows, as far as the limit tells. Refusals tell of shorter ones than ten seconds soon enough.
func windows(l limits.Limit) bool {
	return l.Per >= 10*time.Second && (l.Burst == 0 || l.Burst >= l.Count)
}

// burst returns how much the vendor allows at once.
func burst(l limits.Limit) float64 {
	switch {
	case !l.Known():
		return 0
	case l.Held():
		return l.Count
	case l.Burst > 0:
		return l.Burst
	}
	if l.Per >= 10*time.Second { // most vendors count in windows, and refusals tell of the others
		return l.Count
	}
	return min(max(limits.Rate(l), 1), max(l.Count, 1))
}
