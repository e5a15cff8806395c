package member_test

import (
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// tester is what testing.TB and rapid.T have in common.
type tester interface {
	Helper()
	Fatalf(format string, args ...any)
	Errorf(format string, args ...any)
}

// single is one member that uses or aggregates the service "svc". All other members exist in name
// only.
type single struct {
	t        tester
	node     *member.Member
	now      time.Duration
	seq      uint64
	self     string
	stewards []string // aggregators of svc, without the member itself
	others   []string // members that are not aggregators of svc
	samples  []member.Samples
	idle     bool // The member makes no calls.
	busy     bool // The member has enough traffic to find its own concurrency limit.
	ticks    int
	out      *member.Output // output of the last call
	ep       *upstream.Endpoint
	advice   model.Advice // advice on endpoint e, as last published
	all      []model.Advice
}

func newSingle(t tester, aggregatorName bool) *single { return newAmong(t, names(6), aggregatorName) }

// names returns a, b and so on, and then longer names.
func names(count int) (names []string) {
	for i := range count {
		name := string(rune('a' + i%26))
		for range i / 26 {
			name += "z"
		}
		names = append(names, name)
	}
	return names
}

func newAmong(t tester, names []string, aggregatorName bool) *single {
	top := quorum.Top(quorum.List(names), "svc")
	self := top[0]
	s := &single{t: t, now: time.Hour, ep: upstream.NewService("svc").Endpoint("e"), advice: model.Advice{AdmitRatio: model.AdmitAll}}
	for _, name := range names {
		if name == top[0] || name == top[1] || name == top[2] {
			continue
		}
		s.others = append(s.others, name)
	}
	s.stewards = top
	if aggregatorName {
		s.stewards = top[1:]
	} else {
		self, s.others = s.others[0], s.others[1:]
	}
	s.self = self
	s.node = member.New(self, 1)
	s.node.SetMembers(member.NewRoster(names))
	s.samples = []member.Samples{{Service: "svc", Endpoints: []model.Sample{{Endpoint: "e", AdmitRatio: model.AdmitAll}}}}
	return s
}

// newMember returns a member that uses svc, does not aggregate it, and has had traffic for a while.
func newMember(t tester) *single {
	s := newSingle(t, false)
	for range 8 {
		s.tick()
	}
	return s
}

// newAggregator returns a member that aggregates svc and does not use it.
func newAggregator(t tester) *single {
	s := newSingle(t, true)
	s.samples = nil
	return s
}

// tick makes the member tick. Every endpoint in use gets a call with every second tick, two with each if the member is busy, and
// none if it is idle.
func (s *single) tick() *member.Output {
	s.now += aggregator.Tick
	s.ticks++
	calls := uint64(s.ticks % 2)
	if s.busy {
		calls = 2
	}
	for i := range s.samples {
		for j := range s.samples[i].Endpoints {
			if s.idle {
				break
			}
			e := &s.samples[i].Endpoints[j]
			e.Totals.Demand += calls
			e.Totals.OK += calls
		}
	}
	return s.take(s.node.Tick(s.now, s.samples, 255))
}

// take follows the advice, and returns a copy of the output that outlasts the member's next call.
func (s *single) take(valid *member.Output) *member.Output {
	out := new(*valid)
	out.Sends, out.Advice = slices.Clone(out.Sends), slices.Clone(out.Advice)
	s.out = out
	for _, a := range out.Advice {
		if a.Service == "svc" && a.Endpoint == "e" {
			s.ep.Publish(*a.Advice)
			s.advice = *s.ep.Advice()
			s.all = append(s.all, *a.Advice)
		}
	}
	return out
}

func (s *single) wait(d time.Duration) {
	for end := s.now + d; s.now < end; {
		s.tick()
	}
}

// verdict returns a verdict that is based on several reporters.
func verdict(admitRatio float64, mode inspect.RetryMode, state wire.State) wire.VerdictRow {
	return wire.VerdictRow{
		Service: "svc", Endpoint: "e", Program: wire.ProgramOf(""), AdmitRatio: model.RatioOf(admitRatio), Mode: mode, State: state, Reporters: 5,
		Baseline: 10 * time.Millisecond, SlowFrom: 110 * time.Millisecond,
	}
}

var (
	dim     = verdict(.25, inspect.RetryNone, wire.Throttled)
	notLoad = verdict(1, inspect.RetryRatio, wire.NotLoad)
	closed  = verdict(1, inspect.RetryAll, wire.Closed)
)

func (s *single) hear(from string, rows ...wire.VerdictRow) *member.Output {
	s.seq++
	return s.hearAs(wire.Origin{Member: from, Incarnation: 1, Seq: s.seq}, 0, rows...)
}

func (s *single) hearAs(o wire.Origin, age time.Duration, rows ...wire.VerdictRow) *member.Output {
	s.t.Helper()
	data, err := wire.AppendVerdicts(nil, &wire.Verdicts{Origin: o, Age: age, Rows: rows})
	if err != nil {
		s.t.Fatalf("%v", err)
	}
	return s.take(s.node.Deliver(s.now, data))
}

func (s *single) report(from string, rows ...wire.ReportRow) *member.Output {
	s.t.Helper()
	s.seq++
	data, err := wire.AppendReport(nil, &wire.Report{Origin: wire.Origin{Member: from, Incarnation: 1, Seq: s.seq}, Rows: rows})
	if err != nil {
		s.t.Fatalf("%v", err)
	}
	return s.take(s.node.Deliver(s.now, data))
}

// wants checks the admit ratio, the retry mode and the number of fresh verdicts.
func (s *single) wants(admitRatio float64, mode inspect.RetryMode, fresh int) {
	s.t.Helper()
	a := s.advice
	if a.AdmitRatio != model.RatioOf(admitRatio) || a.Mode != mode || a.FreshVerdicts != fresh {
		s.t.Fatalf("at %v: phi %.4f, retries %v, %d fresh; want %.4f, %v, %d", s.now-time.Hour, a.AdmitRatio.Float(), a.Mode, a.FreshVerdicts, admitRatio, mode, fresh)
	}
	source := inspect.SourceLocal
	if admitRatio < 1 || mode != inspect.RetryAll {
		source = inspect.SourceCluster
	}
	if a.Source != source || a.InForce() != (source == inspect.SourceCluster) {
		s.t.Fatalf("decided by %v", a.Source)
	}
}

// dropped checks that one reason was counted n times and no other was counted.
func (s *single) dropped(d member.Drop, n uint64) {
	s.t.Helper()
	var want [member.NumDrops]uint64
	want[d] = n
	if got := s.node.Stats().Dropped; got != want {
		s.t.Errorf("dropped %v, want %d for being %v", got, n, d)
	}
}

func TestSingles(t *testing.T) {
	m, s := newMember(t), newAggregator(t)
	if len(m.stewards) != 3 || len(m.others) != 2 || len(s.stewards) != 2 || len(s.others) != 3 {
		t.Fatalf("%+v, %+v", m, s)
	}
	for _, x := range m.out.Sends {
		r, err := wire.Decode(x.Data)
		if err != nil || r.Report == nil {
			t.Errorf("a member sends %+v, %v", r, err)
		}
	}
	if len(m.out.Sends) != 3 {
		t.Errorf("%d reports, want one a steward", len(m.out.Sends))
	}
}
