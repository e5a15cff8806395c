package sim

import (
	"bytes"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// lies describes how a faulty or hostile member alters the messages that it sends.
type lies struct {
	report  func(*wire.ReportRow)
	verdict func(*wire.VerdictRow)
	instead func(self string) []byte // returns what is sent instead of a message, or nil to keep the message
	garble  float64                  // share of its messages in which bits are flipped

	tampered bool
}

// LieInReports makes the member apply f to every row of its reports. A nil f ends that.
func (m *Member) LieInReports(f func(*wire.ReportRow)) { m.lies.report = f }

// LieInVerdicts makes the member apply f to every row of its verdicts. A nil f ends that.
func (m *Member) LieInVerdicts(f func(*wire.VerdictRow)) { m.lies.verdict = f }

// SendInstead makes the member send what f returns instead of its messages. Where f returns nil,
// the message is sent as it is. A nil f ends that.
func (m *Member) SendInstead(f func(self string) []byte) { m.lies.instead = f }

// Garble flips bits in a share of the member's messages.
func (m *Member) Garble(share float64) { m.lies.garble = share }

// Honest reports whether the member sends all its messages unchanged.
func (m *Member) Honest() bool { return m.lies.none() }

func (l *lies) none() bool {
	return l.report == nil && l.verdict == nil && l.garble == 0 && l.instead == nil
}

// Tampered reports whether the member has ever sent a message while it was not Honest.
func (m *Member) Tampered() bool { return m.lies.tampered }

// Forged reports whether the content of any message has ever been changed.
func (w *World) Forged() bool { return w.forged }

// tamper returns what the member sends instead of a message. It changes only the member's own
// reports and verdicts: a member that also changed those that it passes on for others would
// count as several liars.
func (l *lies) tamper(w *World, self string, data []byte) []byte {
	l.tampered = l.tampered || !l.none()
	if l.garble > 0 && w.faultRand.Float64() < l.garble {
		return garbled(w, data)
	}
	if l.instead != nil {
		if other := l.instead(self); other != nil {
			w.forged = true
			return other
		}
	}
	if l.report == nil && l.verdict == nil {
		return data
	}
	msg, err := wire.Decode(data)
	if err != nil {
		return data
	}
	var lied []byte
	switch {
	case msg.Report != nil && l.report != nil:
		for i := range msg.Report.Rows {
			l.report(&msg.Report.Rows[i])
		}
		lied, err = wire.AppendReport(nil, msg.Report)
	case msg.Verdicts != nil && l.verdict != nil && msg.Verdicts.Origin.Member == self:
		for i := range msg.Verdicts.Rows {
			l.verdict(&msg.Verdicts.Rows[i])
		}
		lied, err = wire.AppendVerdicts(nil, msg.Verdicts)
	default:
		return data
	}
	if err != nil {
		return data
	}
	w.forged = true
	return lied
}

// Garbled reports whether bits have ever been flipped in any message.
func (w *World) Garbled() bool { return w.garbled }

func garbled(w *World, data []byte) []byte {
	w.forged, w.garbled = true, true
	data = bytes.Clone(data)
	for range 1 + w.faultRand.IntN(4) {
		if len(data) > 0 {
			data[w.faultRand.IntN(len(data))] ^= 1 << w.faultRand.IntN(8)
		}
	}
	return data
}

// Lie is a named falsification of a member's reports.
type Lie struct {
	Name   string
	Report func(*wire.ReportRow)
}

// Lies returns the falsifications that scenario S9r uses. Among others, they inflate or zero the
// demand, latency, successes and failures.
func Lies() []Lie {
	const big = 1000
	return []Lie{
		{"demand inflated", func(r *wire.ReportRow) { r.Totals.Demand *= big }},
		{"demand zeroed", func(r *wire.ReportRow) { r.Totals.Demand = 0 }},
		{"latency inflated", func(r *wire.ReportRow) {
			r.Totals.OKLatency = totalLatency(big, r.Totals.OK)
		}},
		{"latency zeroed", func(r *wire.ReportRow) { r.Totals.OKLatency = 0 }},
		{"successes inflated", func(r *wire.ReportRow) {
			n := 50 * (r.Totals.Demand + 1)
			r.Totals.OK, r.TaggedSent = n, n
		}},
		{"successes zeroed", func(r *wire.ReportRow) { r.Totals.OK = 0 }},
		{"failures inflated", func(r *wire.ReportRow) {
			n := 50 * (r.Totals.Demand + 1)
			r.Totals.FailSlow, r.TaggedSent = n, n
		}},
		{"failures zeroed", func(r *wire.ReportRow) {
			r.Totals.FailSlow, r.Totals.FailFast = 0, 0
		}},
		{"sent inflated", func(r *wire.ReportRow) { r.TaggedSent = big * (r.Totals.Demand + 1) }},
		{"pushback inflated", func(r *wire.ReportRow) { r.Pushback = model.Pushback{Left: time.Hour} }},
		{"says nothing", func(r *wire.ReportRow) { r.Totals, r.TaggedSent = model.Totals{}, 0 }},
	}
}

// totalLatency returns the total latency of n successes that took the given seconds each.
func totalLatency(seconds float64, n uint64) time.Duration {
	return time.Duration(math.Min(seconds*float64(n), float64(wire.MaxSum/time.Second))) * time.Second
}

// RefuseAll falsifies a verdict so that it refuses all calls. See LieInVerdicts.
func RefuseAll(r *wire.VerdictRow) {
	r.AdmitRatio, r.Mode, r.State = 1, inspect.RetryNone, wire.Throttled
}

// ClaimHealthy falsifies a verdict so that it restricts nothing. See LieInVerdicts.
func ClaimHealthy(r *wire.VerdictRow) {
	r.AdmitRatio, r.Mode, r.State = admitAll, inspect.RetryAll, wire.Closed
}

// Pause stops the member's process for d. Meanwhile the member does not tick, read messages or
// handle responses.
func (w *World) Pause(m *Member, d time.Duration) {
	w.Tracef("%s pauses for %v", m.Name, d)
	m.resumes = max(m.resumes, w.now+d)
}

// Jump moves the member's clock forward by d. A negative d does nothing, since the monotonic clock
// of a process never goes back.
func (w *World) Jump(m *Member, d time.Duration) {
	w.Tracef("%s's clock jumps by %v", m.Name, d)
	m.offset += max(d, 0)
}

// Skew sets the speed of the member's clock; 1 is the true speed.
func (w *World) Skew(m *Member, rate float64) {
	w.Tracef("%s's clock runs at %.4f", m.Name, rate)
	local := m.local(w.now)
	m.rate, w.hadSlowClock = rate, w.hadSlowClock || rate <= .5
	m.offset = 0
	m.offset = local - m.local(w.now)
}

// HadSlowClock reports whether any clock has ever run at half speed or less.
func (w *World) HadSlowClock() bool { return w.hadSlowClock }

// Network returns the current network conditions.
func (w *World) Network() Network { return w.net }

// SetNetwork changes the network conditions.
func (w *World) SetNetwork(n Network) { w.net = n }

// SetLoad sets a service's load, in first attempts per second.
func (w *World) SetLoad(service int, load float64) {
	w.services[service].Load = load
	w.arrive(w.services[service])
}
