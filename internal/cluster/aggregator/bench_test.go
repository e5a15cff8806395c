package aggregator_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// bench drives one aggregator as a cluster would: members report in each tick and follow the
// decision from the next tick on, and the two peer aggregators decide the same.
type bench struct {
	t       *testing.T
	now     time.Duration
	s       aggregator.Aggregator
	pool    aggregator.Pool
	members []*member
	fellows bool
	d       aggregator.Decision
}

type member struct {
	origin wire.Origin
	row    wire.ReportRow
	silent bool
}

// load is what one member sees in a tick.
type load struct {
	ok, slow, fast int
	latency        time.Duration // of the successes
	lost           int           // attempts that never end
	dimmed         int           // first attempts that were shed
}

const healthy = 10 * time.Millisecond

func newBench(t *testing.T, members int) *bench {
	b := &bench{t: t, now: time.Hour, fellows: true}
	b.s = aggregator.New(b.now)
	b.d = aggregator.Decision{AdmitRatio: model.AdmitAll}
	for i := range members {
		m := &member{origin: wire.Origin{Member: fmt.Sprint("member-", i), Incarnation: 1}}
		m.row.Endpoint, m.row.Health, m.row.AdmitRatio, m.row.Timeout = "e", 255, model.AdmitAll, time.Second
		b.members = append(b.members, m)
	}
	b.tick() // An aggregator ignores what was counted before a member's first report.
	return b
}

func (m *member) see(l load) {
	us := time.Duration(l.ok) * l.latency
	n := uint64(l.ok + l.slow + l.fast)
	tot := &m.row.Totals
	tot.Demand += n + uint64(l.lost+l.dimmed)
	tot.OK += uint64(l.ok)
	tot.OKLatency += us
	tot.FailSlow += uint64(l.slow)
	tot.FailFast += uint64(l.fast)
	m.row.Flow.Sent += n + uint64(l.lost)
	m.row.TaggedSent += n + uint64(l.lost)
}

func (b *bench) report(m *member) aggregator.Intake {
	m.origin.Seq++
	return b.s.Report(b.now, m.origin, &m.row)
}

// tick gives each member its load (the last load also goes to all remaining members) and steps the
// aggregator.
func (b *bench) tick(loads ...load) aggregator.Decision {
	b.now += aggregator.Tick
	for i, m := range b.members {
		if len(loads) > 0 {
			m.see(loads[min(i, len(loads)-1)])
		}
		if !m.silent {
			b.report(m)
		}
	}
	if b.fellows {
		for _, fellow := range []string{"fellow-1", "fellow-2"} {
			b.s.RecordPeer(b.now, wire.Origin{Member: fellow, Seq: uint64(b.now)}, b.d.AdmitRatio)
		}
	}
	b.step()
	b.follow(b.d.AdmitRatio)
	return b.d
}

func (b *bench) step() { b.d = b.s.Step(b.now, &b.pool) }

// follow makes all members apply an admit ratio.
func (b *bench) follow(admitRatio model.Ratio) {
	for _, m := range b.members {
		if m.row.AdmitRatio != admitRatio {
			m.row.AdmitRatio, m.row.TaggedSent = admitRatio, 0
		}
	}
}

func (b *bench) ticks(n int, loads ...load) aggregator.Decision {
	for range n {
		b.tick(loads...)
	}
	return b.d
}

// well is a tick with 100 fast successes for each member.
var well = load{ok: 100, latency: healthy}
