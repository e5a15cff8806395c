package client

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
)

// Turn is the number of a call that waits in line; 0: none.
type Turn uint64

// ask is how long a member waits at least between two urgent reports.
const ask = 50 * time.Millisecond

// Take asks for a call that is expected to cost so much, for a caller that can wait for so long at most (0: not at all).
// There are three answers:
//
//	0, true     the call may go
//	turn, true  it waits in line until Next returns its turn, or until Leave
//	0, false    it may not go, since its turn would come too late
//
// Then Asks may be true. Costs are 0 at least.
func (m *Member) Take(now time.Duration, cost float64, patience time.Duration) (Turn, bool) {
	m.wanted(now, cost)
	if !m.TooDear(cost) {
		if m.line.len() == 0 && m.wait(now, cost, cost) == 0 {
			m.spend(now, cost)
			return 0, true
		}
		if patience > 0 && (m.limit.Held() && m.pause.closed(now) <= patience || !m.limit.Held() && m.live > 1 && m.asking || m.Until(now, cost) <= patience) {
			m.sums.Waited += cost
			return m.line.join(cost), true
		}
	}
	m.sums.Denied += cost
	return 0, false
}

// Try is Take for a call that goes now, and else looks for room elsewhere. Then it counts neither as denied nor as wanted.
func (m *Member) Try(now time.Duration, cost float64) bool {
	if m.TooDear(cost) || m.line.len() > 0 || m.wait(now, cost, cost) > 0 {
		return false
	}
	m.wanted(now, cost)
	m.spend(now, cost)
	return true
}

func (m *Member) wanted(now time.Duration, cost float64) {
	m.demand.add(now, cost)
	m.uses.add(now, cost)
	m.calledAt = now
	m.line.learn(cost)
}

// TooDear reports whether the vendor would never accept a call that costs so much: it is more than the whole limit. A limit that was
// learned counts only if the vendor has told it apart from what is left. One of less than 1 is a pace for calls that cost 1.
func (m *Member) TooDear(cost float64) bool {
	return m.limit.Known() && (!m.learns || m.headers.whole) && !m.limit.Held() && cost > max(m.limit.Count, m.burst, 1)
}

// Next returns the turn of the next call in line if it may go now. Else it returns 0, and after how long to ask again.
// With no call in line that is 0. Ask again after Told, Meet, SetLimit and Settle too.
func (m *Member) Next(now time.Duration) (Turn, time.Duration) {
	if m.line.len() == 0 {
		return 0, 0
	}
	first := m.line.calls[0]
	if wait := m.wait(now, first.cost, 0); wait > 0 {
		return 0, min(wait, quota.Tick) // the level may change without a word from anybody
	}
	m.line.drop(0)
	m.spend(now, first.cost)
	return first.turn, 0
}

// Leave takes a call out of the line. It returns false if the call is not in line: it may go already, and has to be settled
// if it does not.
func (m *Member) Leave(turn Turn) bool {
	at, found := m.line.find(turn)
	if found {
		m.sums.Denied += m.line.calls[at].cost
		m.line.drop(at)
	}
	return found
}

// Delay returns how long a call in line will wait if nothing changes.
func (m *Member) Delay(now time.Duration, turn Turn) time.Duration {
	at, found := m.line.find(turn)
	if !found {
		return 0
	}
	ahead := 0.
	for _, c := range m.line.calls[:at] {
		ahead += c.cost
	}
	return m.until(now, ahead, m.line.calls[at].cost)
}

// Until returns how long a call that costs so much would have to wait if it came now.
func (m *Member) Until(now time.Duration, cost float64) time.Duration {
	return m.until(now, m.line.cost, cost)
}

// until returns how long it takes until a call may go that has so much before it. A debt delays only those behind it.
func (m *Member) until(now time.Duration, ahead, cost float64) time.Duration {
	shut := m.closed(now)
	if m.limit.Held() {
		return max(shut, quota.Tick) // nobody knows when the others end; look again by then
	}
	m.bucket.fill(now)
	lasting := bucket{rate: max(m.bucket.rate, min(m.own(), m.law.Right))} // the level may be low for a moment
	return max(shut, lasting.lasts(ahead+min(cost, m.bucket.size)-m.bucket.tokens))
}

// Settle corrects what a call has cost: at first what was expected, in the end what it did. If it was never sent, or if the
// limit is one on calls at the same time and it has ended, that is 0.
func (m *Member) Settle(now time.Duration, expected, actual float64) {
	if m.limit.Held() {
		m.under = max(m.under+actual-expected, 0)
		m.asking = m.asking || m.live > 1 && m.line.len() == 0 && now-m.lastAt > ask/10 // others may wait for the place
		return
	}
	m.bucket.fill(now)
	m.bucket.tokens -= actual - expected
	m.sums.Used += actual - expected
	m.law.Window.Accepted(now, actual-expected)
}

func (m *Member) spend(now time.Duration, cost float64) {
	if m.limit.Held() {
		m.under += cost
	}
	m.bucket.tokens -= cost
	m.sums.Used += cost
	m.law.Window.Accepted(now, cost)
	m.pause.goes(now)
}

// wait returns how long the first call in line must wait. extra is the cost of a call that is not in line yet.
func (m *Member) wait(now time.Duration, cost, extra float64) time.Duration {
	shut := m.closed(now)
	if m.limit.Held() {
		if shut > 0 {
			return shut
		}
		return m.waitForPlace(now, cost, extra)
	}
	m.bucket.fill(now)
	level, led := m.allowed(now)
	m.bucket.rate = level
	if m.looked == now { // else the size is what it was
		m.bucket.size = max(m.most(), .1*level)
	}
	if shut > 0 {
		m.bucket.tokens = max(m.bucket.tokens-extra, min(m.bucket.tokens, m.unit())) // only what nobody wants is saved up
		return shut
	}
	if led && level == 0 { // the vendor refuses all of them
		m.bucket.tokens = min(m.bucket.tokens, 0)
		return quota.Tick
	}
	if level >= quota.Unlimited { // there is no limit yet
		m.bucket.tokens = m.bucket.size + cost
		return 0
	}
	wait := m.bucket.wait(cost)
	if m.live > 1 && now-m.lastAt > ask {
		m.asking = m.pause.opens || wait > 0 && !led || m.want(now)+extra > 2*m.last.Want+m.own()
	}
	return wait
}

// closed returns for how long no call may go: the vendor refuses everything, or would do so.
func (m *Member) closed(now time.Duration) time.Duration {
	wait := m.pause.closed(now)
	if w := &m.law.Window; m.alone() && w.Left(now) < .99*min(m.unit(), max(w.Allows()/8, 1), w.Allows()) {
		wait = max(wait, w.Part())
	}
	return wait
}

// unit is what a usual call costs.
func (m *Member) unit() float64 { return max(m.line.unit, 1) }

// want is what this member would send a second. The calls in line should go within one.
func (m *Member) want(now time.Duration) float64 {
	if m.limit.Held() {
		return m.under + m.line.cost
	}
	return m.demand.rate(now) + m.line.cost
}

// demand smooths what callers ask for.
type demand struct {
	over float64 // seconds
	sum  float64 // a second
	at   time.Duration
}

func (d *demand) rate(now time.Duration) float64 {
	return d.sum * quota.Fade(quota.Since(now, d.at), d.over)
}

func (d *demand) add(now time.Duration, cost float64) {
	if quota.Since(now, d.at) > d.over/100 { // else hardly anything has faded, and reckoning that would cost more than the rest of a call
		d.sum, d.at = d.rate(now), now
	}
	d.sum += cost / d.over
}
