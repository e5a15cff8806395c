package member

import (
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// mail is what stewards are to be told. All for one steward goes together. A member has one, and fills it anew every tick.
type mail struct {
	letters []letter    // in the order of the stewards' names
	own     wire.Origin // of the member's report to itself; zero until it has one
}

// letter is the report to one steward.
type letter struct {
	to     string
	rows   []int // their numbers in the encoder
	quotas []wire.QuotaRow
}

// to returns the letter to a steward, which is valid until the next call.
func (m *mail) to(steward string) *letter {
	at, found := slices.BinarySearchFunc(m.letters, steward, func(l letter, name string) int { return strings.Compare(l.to, name) })
	if !found {
		m.letters = slices.Insert(m.letters, at, letter{to: steward})
	}
	return &m.letters[at]
}

// toSelf returns the origin of the member's report to itself.
func (n *Member) toSelf() wire.Origin {
	if n.mail.own.Member == "" {
		n.mail.own = n.origin()
	}
	return n.mail.own
}

// mailRow adds a row to the letters to the stewards of its service. It is encoded once for all of them. If this member is one, it takes
// the row in at once.
func (n *Member) mailRow(now time.Duration, s *service, row *wire.ReportRow) {
	number, err := n.encoder.Share(row)
	if err != nil {
		n.stats.malformed(err)
	}
	for _, steward := range s.stewards {
		if steward == n.self {
			n.heardRow(now, n.toSelf(), row)
		} else if err == nil {
			l := n.mail.to(steward)
			l.rows = append(l.rows, number)
		}
	}
}

// post adds reports about quotas to the letters, and sends these. Stewards that get one keep its memory for the next time.
func (n *Member) post(now time.Duration, quotas []wire.QuotaRow) {
	m := &n.mail
	for _, row := range quotas {
		var stewards []string
		if isBudget(&row) {
			stewards = n.roster.BudgetStewards(row.Name)
		} else {
			_, _, stewards = n.roster.Sharers(row.Name)
		}
		for _, steward := range stewards {
			l := m.to(steward)
			l.quotas = append(l.quotas, row)
		}
	}
	m.letters = slices.DeleteFunc(m.letters, func(l letter) bool { return len(l.rows) == 0 && len(l.quotas) == 0 })
	for i := range m.letters {
		l := &m.letters[i]
		if l.to == n.self {
			n.heardQuotas(now, n.toSelf(), l.quotas)
		} else {
			parts, err := n.encoder.Report(n.origin(), l.rows, l.quotas)
			n.send(l.to, parts, err)
		}
		l.rows, l.quotas = l.rows[:0], l.quotas[:0]
	}
	m.own = wire.Origin{}
	n.encoder.Reset()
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
	parts, err := n.encoder.Verdicts(v)
	n.send(to, parts, err)
}
