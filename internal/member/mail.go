package member

import (
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/wire"
)

// mail is what stewards are to be told. All for one steward goes together. A member has one, and fills it anew every tick.
type mail struct {
	health  uint8
	rows    []mailed
	letters []letter // in the order of the stewards' names
}

// mailed is a row of a report. It points to its sample, which is large.
type mailed struct {
	service *service
	sample  *facts.Sample
	l0      time.Duration
	policy  uint32
}

// letter is the report to one steward.
type letter struct {
	to     string
	rows   []int // places in mail.rows
	quotas []wire.QuotaRow
}

func (l *letter) empty() bool { return len(l.rows) == 0 && len(l.quotas) == 0 }

// begin empties the mail. Stewards that got a letter last time keep its memory.
func (m *mail) begin(health uint8) *mail {
	m.health, m.rows = health, m.rows[:0]
	m.letters = slices.DeleteFunc(m.letters, func(l letter) bool { return l.empty() })
	for i := range m.letters {
		l := &m.letters[i]
		l.rows, l.quotas = l.rows[:0], l.quotas[:0]
	}
	return m
}

// to returns the letter to a steward, which is valid until the next call.
func (m *mail) to(steward string) *letter {
	at, found := slices.BinarySearchFunc(m.letters, steward, func(l letter, name string) int { return strings.Compare(l.to, name) })
	if !found {
		m.letters = slices.Insert(m.letters, at, letter{to: steward})
	}
	return &m.letters[at]
}

func (m *mail) add(s *service, v *view, e *facts.Sample, policy uint32) {
	for _, steward := range s.stewards {
		l := m.to(steward)
		l.rows = append(l.rows, len(m.rows))
	}
	m.rows = append(m.rows, mailed{s, e, v.l0, policy})
}

func (m *mail) row(at int) wire.ReportRow {
	r := &m.rows[at]
	return wire.ReportRow{Service: r.service.name, Health: m.health, L0: r.l0, Policy: r.policy, Sample: *r.sample}
}

// post sends the reports. Each row is encoded once for all of its stewards.
func (n *Member) post(now time.Duration, m *mail) {
	n.encoder.Reset()
	for at := range m.rows {
		row := m.row(at)
		n.encoder.Add(&row)
	}
	for i := range m.letters {
		switch l := &m.letters[i]; {
		case l.empty():
		case l.to == n.self:
			n.postToSelf(now, m, l)
		default:
			parts, err := n.encoder.SplitReport(n.origin(), l.rows, l.quotas, n.nextSeq, n.messageSize)
			n.send(l.to, parts, err)
		}
	}
	clear(m.rows) // the samples are the caller's
}

// postToSelf takes in the member's report to itself, as heardReport does with those of others.
func (n *Member) postToSelf(now time.Duration, m *mail, l *letter) {
	from := n.origin()
	if !n.roster.Has(n.self) {
		n.stats.Drop(DropStranger)
		return
	}
	for _, at := range l.rows {
		row := m.row(at)
		n.heardRow(now, from, &row)
	}
	n.heardQuotas(now, &wire.Report{Origin: from, Quotas: l.quotas})
}

// send sends the parts of a message, or counts the error with which they could not be encoded.
func (n *Member) send(to string, parts [][]byte, err error) {
	if err != nil {
		n.stats.malformed(err)
	}
	for _, data := range parts {
		n.out.Sends = append(n.out.Sends, Send{to, data})
	}
}

// outbox collects the rows of a steward's answers, so that all for one member go together.
type outbox[Row any] struct {
	order []string // the members, as they came
	rows  map[string][]Row
}

func (o *outbox[Row]) add(member string, row Row) {
	if o.rows == nil {
		o.rows = map[string][]Row{}
	}
	if o.rows[member] == nil {
		o.order = append(o.order, member)
	}
	o.rows[member] = append(o.rows[member], row)
}

func (n *Member) sendVerdicts(to string, v *wire.Verdicts) {
	parts, err := n.encoder.SplitVerdicts(v, n.nextSeq, n.messageSize)
	n.send(to, parts, err)
}
