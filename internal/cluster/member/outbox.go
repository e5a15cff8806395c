package member

import (
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// reportQueue collects a tick's reports in one batch per aggregator. A member has one, and refills
// it in every tick.
type reportQueue struct {
	batches []reportBatch // sorted by aggregator name
	own     wire.Origin   // of the member's report to itself; zero until needed
}

// reportBatch is the report for one aggregator.
type reportBatch struct {
	to     string
	rows   []int // row numbers from Encoder.Share
	quotas []wire.QuotaRow
}

// to returns the batch for an aggregator. The pointer is valid until the next call.
func (m *reportQueue) to(aggregatorName string) *reportBatch {
	at, found := slices.BinarySearchFunc(m.batches, aggregatorName, func(l reportBatch, name string) int { return strings.Compare(l.to, name) })
	if !found {
		m.batches = slices.Insert(m.batches, at, reportBatch{to: aggregatorName})
	}
	return &m.batches[at]
}

// toSelf returns the origin of the member's report to itself.
func (n *Member) toSelf() wire.Origin {
	if n.reports.own.Member == "" {
		n.reports.own = n.origin()
	}
	return n.reports.own
}

// queueRow adds a row to the batches for its service's aggregators, and encodes it only once. If
// this member is one of them, it records the row immediately.
func (n *Member) queueRow(now time.Duration, s *service, row *wire.ReportRow) {
	number, err := n.encoder.Share(row)
	if err != nil {
		n.stats.malformed(err)
	}
	for _, aggregatorName := range s.aggregators {
		if aggregatorName == n.self {
			n.receiveRow(now, n.toSelf(), row)
		} else if err == nil {
			l := n.reports.to(aggregatorName)
			l.rows = append(l.rows, number)
		}
	}
}

// flushReports adds the quota reports to the batches and sends them all. Batches that were not
// empty keep the memory of their row numbers for the next time. Quota rows are too large to keep.
func (n *Member) flushReports(now time.Duration, quotas []wire.QuotaRow) {
	m := &n.reports
	for _, row := range quotas {
		kind := quotaSubject
		if isBudget(&row) {
			kind = budgetSubject
		}
		for _, aggregatorName := range n.aggregatorsOf(kind, row.Name) {
			l := m.to(aggregatorName)
			l.quotas = append(l.quotas, row)
		}
	}
	m.batches = slices.DeleteFunc(m.batches, func(l reportBatch) bool { return len(l.rows) == 0 && len(l.quotas) == 0 })
	for i := range m.batches {
		l := &m.batches[i]
		if l.to == n.self {
			n.receiveQuotas(now, n.toSelf(), l.quotas)
		} else {
			parts, err := n.encoder.Report(n.origin(), l.rows, l.quotas)
			n.send(l.to, parts, err)
		}
		l.rows = l.rows[:0]
		l.quotas = nil
	}
	m.own = wire.Origin{}
	n.encoder.Reset()
}

// send sends the parts of a message, or counts the error that prevented its encoding.
func (n *Member) send(to string, parts [][]byte, err error) {
	if err != nil {
		n.stats.malformed(err)
	}
	for _, data := range parts {
		n.out.Sends = append(n.out.Sends, Send{to, data})
	}
}

// outbox collects the rows of an aggregator's responses in one batch per member.
type outbox[Row any] struct {
	except string   // a member whose rows are discarded, if not empty
	order  []string // the members, in the order of their first row
	rows   map[string][]Row
}

func (o *outbox[Row]) add(member string, row Row) {
	if member == o.except {
		return
	}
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
