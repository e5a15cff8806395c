package member_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/testutil/replay"
)

func wants(name string, urgent bool) wire.QuotaRow {
	return wire.QuotaRow{Name: name, Report: quota.Report{Want: 10, Next: 1, Urgent: urgent, Limit: 100, Burst: 100}}
}

// reported returns the quotas in the reports that the member sends, by aggregator.
func reported(t tester, out *member.Output) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, s := range out.Sends {
		m, err := wire.Decode(s.Data)
		if err != nil {
			t.Fatalf("%v", err)
		}
		if m.Report != nil {
			for _, q := range m.Report.Quotas {
				all[s.To] = append(all[s.To], q.Name)
			}
		}
	}
	return all
}

// reportQuota delivers a member's report about quotas.
func (s *single) reportQuota(from string, rows ...wire.QuotaRow) *member.Output {
	s.t.Helper()
	s.seq++
	data, err := wire.AppendReport(nil, &wire.Report{Origin: wire.Origin{Member: from, Incarnation: 1, Seq: s.seq}, Quotas: rows})
	if err != nil {
		s.t.Fatalf("%v", err)
	}
	return s.take(s.node.Deliver(s.now, data))
}

// levels returns the levels that the member sends, by member.
func levels(t tester, out *member.Output) map[string][]wire.LevelRow {
	t.Helper()
	all := map[string][]wire.LevelRow{}
	for _, s := range out.Sends {
		m, err := wire.Decode(s.Data)
		if err != nil {
			t.Fatalf("%v", err)
		}
		if m.Verdicts != nil && len(m.Verdicts.Levels) > 0 {
			all[s.To] = append(all[s.To], m.Verdicts.Levels...)
		}
	}
	return all
}

// TestQuotaReports checks that quota reports go to their aggregators, together with service
// reports.
func TestQuotaReports(t *testing.T) {
	s := newMember(t)
	s.now += aggregator.Tick
	s.samples[0].Endpoints[0].Totals.Demand++
	out := s.take(s.node.Tick(s.now, s.samples, 255, wants("svc", false)))
	got := reported(t, out)
	for _, aggregatorName := range s.stewards {
		if !slices.Equal(got[aggregatorName], []string{"svc"}) {
			t.Errorf("%s heard of %v", aggregatorName, got[aggregatorName])
		}
	}
	if len(got) != 3 || len(out.Sends) != 3 {
		t.Errorf("%d messages, to %v; want one to each of %v", len(out.Sends), got, s.stewards)
	}
}

// TestQuotaAggregator checks that an aggregator responds to urgent reports immediately, and to
// others when its level has changed or after a second. At first it has too little data to respond.
func TestQuotaAggregator(t *testing.T) {
	s := newAggregator(t)
	if got := levels(t, s.reportQuota("a1", wants("svc", true))); len(got) > 0 {
		t.Errorf("a stranger got %v", got)
	}
	if got := levels(t, s.reportQuota(s.others[0], wants("svc", true))); len(got) > 0 {
		t.Errorf("a new steward said %v", got)
	}
	s.wait(time.Second)
	got := levels(t, s.reportQuota(s.others[1], wants("svc", true)))
	if l := got[s.others[1]]; len(got) != 1 || len(l) != 1 || l[0].Name != "svc" || l[0].Level < 10 || l[0].Limit != 100 {
		t.Errorf("the answer is %v", got)
	}
	told := 0
	for range 8 {
		s.reportQuota(s.others[0], wants("svc", false))
		told += len(levels(t, s.tick())[s.others[0]])
	}
	if told != 2 {
		t.Errorf("it told a level that stays the same %d times in two seconds", told)
	}
	if n := s.node.Stats().Dropped[member.DropUnknownSender]; n != 1 {
		t.Errorf("%d messages from strangers", n)
	}
}

// TestLevels checks that an aggregator's response is output unless a newer one has arrived.
func TestLevels(t *testing.T) {
	s := newMember(t)
	say := func(seq uint64, level float64) []member.Level {
		data, err := wire.AppendVerdicts(nil, &wire.Verdicts{Origin: wire.Origin{Member: s.stewards[0], Incarnation: 1, Seq: seq}, Levels: []wire.LevelRow{{Name: "svc", Allocation: quota.Allocation{Level: level}}}})
		if err != nil {
			t.Fatal(err)
		}
		return s.take(s.node.Deliver(s.now, data)).Levels
	}
	if got := say(1000, 5); len(got) != 1 || got[0] != (member.Level{Quota: "svc", Aggregator: s.stewards[0], Allocation: quota.Allocation{Level: 5}}) {
		t.Errorf("%+v", got)
	}
	if got := say(999, 50); len(got) > 0 {
		t.Errorf("an older answer says %+v", got)
	}
}

// TestMadeUpQuotas checks that one member cannot crowd out the quotas of others, however many names
// it fabricates.
func TestMadeUpQuotas(t *testing.T) {
	s := newAggregator(t)
	s.reportQuota(s.others[0], wants("svc", false))
	for i := range 20000 {
		s.reportQuota(s.others[1], wants(fmt.Sprint("made up ", i), false))
	}
	s.wait(time.Second)
	got := levels(t, s.reportQuota(s.others[0], wants("svc", true)))
	if len(got[s.others[0]]) != 1 {
		t.Error("the steward has forgotten the quota of the other member")
	}
	if s.node.Stats().Dropped[member.DropFull] == 0 {
		t.Error("there was room for all")
	}
}

// TestQuotasStandalone checks that a member without peers is the only aggregator, and responds to
// itself.
func TestQuotasStandalone(t *testing.T) {
	n := member.New("a", 1)
	var got []member.Level
	for i := range 8 {
		got = append(got, n.Tick(time.Duration(i)*aggregator.Tick, nil, 255, wants("q", true)).Levels...)
	}
	if len(got) == 0 || got[0].Aggregator != "a" || len(n.Tick(3*time.Second, nil, 255).Sends) > 0 {
		t.Errorf("%+v", got)
	}
}

// TestTapeHasQuotas replays calls about quotas.
func TestTapeHasQuotas(t *testing.T) {
	var tape replay.Tape
	n := member.New("a", 1)
	n.Listen(&tape)
	n.SetMembers(member.List{Names: []string{"a", "b", "c"}, Missing: 2}.Roster())
	for i := range 8 {
		n.Tick(time.Duration(i)*aggregator.Tick, []member.Samples{{Service: "svc", Endpoints: []model.Sample{{Endpoint: "e"}}}}, 255, wants("q", i%2 == 0))
		n.Ask(time.Duration(i)*aggregator.Tick, wants("q", true))
	}
	if err := tape.Replay(); err != nil {
		t.Error(err)
	}
}
