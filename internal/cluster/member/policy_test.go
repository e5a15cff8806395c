package member_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/replay"
)

// drift returns what the member knows about svc, or nil if nothing.
func (s *single) drift() *member.Drift {
	for d := range s.node.Drifts(s.now) {
		if d.Service == "svc" {
			return &d
		}
	}
	return nil
}

// drifting returns a verdict which says that some members have another policy than most.
func drifting(policy uint32, drift uint64) wire.VerdictRow {
	row := closed
	row.Policy, row.Drift = policy, drift
	return row
}

// uses gives the member a policy.
func (s *single) uses(policy uint32) {
	s.samples[0].Policy = policy
	s.tick()
}

func TestDriftNeedsTwoAggregators(t *testing.T) {
	s := newMember(t)
	s.uses(7)
	if d := s.drift(); d != nil {
		t.Fatalf("nobody is heard: %+v", d)
	}
	s.hear(s.stewards[0], drifting(9, 1))
	if d := s.drift(); d != nil {
		t.Fatalf("one is heard: %+v", d)
	}
	s.hear(s.stewards[1], drifting(9, 0))
	if d := s.drift(); d == nil || d.Policy != 0 || d.Members != 0 || d.IsOdd() {
		t.Fatalf("one says so, and one does not: %+v", d)
	}
	s.hear(s.stewards[2], drifting(9, 5))
	want := member.Drift{Service: "svc", Own: 7, Policy: 9, Members: 1}
	if d := s.drift(); d == nil || !reflect.DeepEqual(*d, want) || !d.IsOdd() {
		t.Fatalf("two say so: %+v", d)
	}
	s.uses(9)
	if d := s.drift(); d == nil || d.IsOdd() || d.Policy != 9 {
		t.Fatalf("corrected: %+v", d)
	}
	s.hear(s.stewards[2], drifting(9, 0))
	if d := s.drift(); d == nil || d.Policy != 0 {
		t.Fatalf("one has seen it corrected: %+v", d)
	}
	s.wait(16 * time.Second)
	if d := s.drift(); d != nil {
		t.Fatalf("nobody is heard any more: %+v", d)
	}
}

// An aggregator's newest verdict counts for the whole service, whichever endpoint it is about.
func TestDriftIsOfTheService(t *testing.T) {
	s := newMember(t)
	other := drifting(3, 2)
	other.Endpoint = "other"
	s.hear(s.stewards[0], drifting(9, 1))
	s.hear(s.stewards[0], other)
	s.hear(s.stewards[1], other)
	if d := s.drift(); d == nil || d.Policy != 3 || d.Members != 2 || d.IsOdd() { // the member has no policy of its own
		t.Errorf("got %+v", d)
	}
}

// Two aggregators must confirm the majority policy and the number of members that differ.
func TestNoSingleAggregatorClaimsDrift(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s := newMember(t)
		s.uses(1)
		count := map[uint32][]uint64{}
		for _, aggregatorName := range s.stewards {
			row := drifting(rapid.Uint32Range(1, 3).Draw(t, "policy"), rapid.Uint64Range(0, 3).Draw(t, "drift"))
			s.hear(aggregatorName, row)
			count[row.Policy] = append(count[row.Policy], row.Drift)
		}
		var want member.Drift
		for policy, all := range count {
			slices.Sort(all)
			if len(all) > 1 && all[len(all)-2] > 0 {
				want.Policy, want.Members = policy, int(all[len(all)-2])
			}
		}
		want.Service, want.Own = "svc", 1
		if d := s.drift(); d == nil || !reflect.DeepEqual(*d, want) {
			t.Fatalf("got %+v, want %+v", d, want)
		}
	})
}

// lastVerdict returns the last verdict that the aggregator has sent in this tick.
func (s *single) lastVerdict() (row wire.VerdictRow) {
	s.t.Helper()
	for _, send := range s.out.Sends {
		m, err := wire.Decode(send.Data)
		if err != nil {
			s.t.Fatalf("%v", err)
		}
		if m.Verdicts != nil {
			row = m.Verdicts.Rows[0]
		}
	}
	return row
}

func (s *single) reportPolicy(from string, policy uint32) {
	row := reportRow("e", s.seq)
	row.Policy = policy
	s.report(from, row)
}

func TestAggregatorCountsPolicies(t *testing.T) {
	s := newAggregator(t)
	s.reportPolicy(s.others[0], 5)
	s.reportPolicy(s.others[1], 0)
	s.tick()
	if row := s.lastVerdict(); row.Endpoint != "e" || row.Policy != 5 || row.Drift != 0 {
		t.Fatalf("of one that has told a policy: %+v", row)
	}
	for _, x := range []struct {
		policies []uint32
		most     uint32
		odd      []string
	}{
		{[]uint32{5, 5, 5}, 5, nil},
		{[]uint32{5, 9, 5}, 5, s.others[1:2]},
		{[]uint32{9, 5, 9}, 9, s.others[1:2]},
		{[]uint32{9, 9, 5}, 9, s.others[2:]},
		{[]uint32{9, 8, 7}, 7, s.others[:2]},
		{[]uint32{9, 7, 0}, 7, s.others[:1]}, // a member that does not repeat its policy still has it
		{[]uint32{7, 7, 7}, 7, nil},
	} {
		for i, policy := range x.policies {
			s.reportPolicy(s.others[i], policy)
		}
		s.tick()
		d := s.drift()
		if d == nil || d.Policy != x.most && x.odd != nil || d.Members != len(x.odd) || !slices.Equal(d.Odd, x.odd) || d.IsOdd() {
			t.Errorf("%d: counted %+v", x.policies, d)
		}
		for end := s.now + 6*time.Second; s.now < end && s.lastVerdict().Endpoint == ""; { // The aggregator responds every 5 s.
			s.tick()
		}
		if row := s.lastVerdict(); row.Endpoint != "e" || row.Policy != x.most || row.Drift != uint64(len(x.odd)) {
			t.Errorf("%d: told %+v", x.policies, row)
		}
	}
	s.reportPolicy(s.others[0], 8)
	s.wait(29 * time.Second)
	if d := s.drift(); d == nil || d.Policy != 7 || d.Members != 1 {
		t.Errorf("heard of late: %+v", d)
	}
	s.reportPolicy(s.others[1], 7)
	s.wait(2 * time.Second)
	if d := s.drift(); d == nil || d.Policy != 0 {
		t.Errorf("the odd one is not heard any more: %+v", d)
	}
}

// Aggregators that have had the same reports, in any order, get the same counts.
func TestAggregatorsCountTheSame(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		all := names(12)
		policies := rapid.MapOf(rapid.SampledFrom(all), rapid.Uint32Range(1, 4)).Draw(t, "policies")
		programs := rapid.SliceOfN(rapid.SampledFrom([]string{"", "checkout", "nightly"}), 1, 12).Draw(t, "programs")
		var first []member.Drift
		for range 2 {
			s := newAmong(t, all, true)
			s.samples = nil
			s.assignPrograms(all, programs...)
			for _, member := range rapid.Permutation(all).Draw(t, "order") {
				if policy, ok := policies[member]; ok && member != s.self {
					s.reportPolicy(member, rapid.Uint32Range(0, 4).Draw(t, "before"))
					s.reportPolicy(member, policy)
				}
			}
			s.tick()
			d := slices.Collect(s.node.Drifts(s.now))
			if first != nil && !reflect.DeepEqual(d, first) {
				t.Fatalf("%+v and %+v", d, first)
			}
			first = d
		}
	})
}

// assignPrograms assigns programs to the members, round robin.
func (s *single) assignPrograms(all []string, programs ...string) (runs map[string]string) {
	runs = map[string]string{}
	for i, name := range all {
		if program := programs[i%len(programs)]; program != "" {
			runs[name] = program
		}
	}
	s.node.SetMembers(member.List{Names: all, Programs: runs}.Roster())
	return runs
}

// firstRows returns the rows that carry the aggregator's policy counts in this tick: the first row
// sent to each member, and under "" the first one that was broadcast.
func (s *single) firstRows() (rows map[string]wire.VerdictRow) {
	s.t.Helper()
	rows = map[string]wire.VerdictRow{}
	take := func(to string, data []byte) {
		m, err := wire.Decode(data)
		if err != nil {
			s.t.Fatalf("%v", err)
		}
		if m.Verdicts != nil {
			rows[to] = m.Verdicts.Rows[0]
		}
	}
	for _, send := range s.out.Sends {
		take(send.To, send.Data)
	}
	for _, c := range s.out.Broadcasts {
		take("", c.Data)
	}
	return rows
}

// Each program may have its own policy. Only differences between replicas of one program are drift,
// and each member is informed about its own program. Members that do not announce theirs are
// compared with each other.
func TestPoliciesAreComparedWithinAProgram(t *testing.T) {
	all := names(12)
	s := newAmong(t, all, true)
	s.samples = nil
	tape := &replay.Tape{}
	s.node.Listen(tape)
	runs := s.assignPrograms(all, "checkout", "nightly", "")
	by := map[string][]string{}
	for _, name := range all {
		if name != s.self {
			by[runs[name]] = append(by[runs[name]], name)
		}
	}
	usual := map[string]uint32{"checkout": 3, "nightly": 5, "": 7}
	for _, x := range []struct {
		what string
		odd  map[string]uint32 // by program, the policy of its last replica
	}{
		{"each program has its own", nil},
		{"one replica differs", map[string]uint32{"checkout": 9}},
		{"it has the policy of another program", map[string]uint32{"nightly": 3}},
		{"two programs drift at the same time", map[string]uint32{"checkout": 9, "nightly": 9}},
		{"all drift", map[string]uint32{"checkout": 9, "nightly": 8, "": 9}},
		{"members without a program do", map[string]uint32{"": 9}},
		{"it is over", nil},
	} {
		for program, replicas := range by {
			for i, name := range replicas {
				policy := usual[program]
				if odd := x.odd[program]; odd != 0 && i == len(replicas)-1 {
					policy = odd
				}
				s.reportPolicy(name, policy)
			}
		}
		s.wait(5 * time.Second)
		known := map[string]member.Drift{}
		for d := range s.node.Drifts(s.now) {
			known[d.Program] = d
		}
		for program, replicas := range by {
			last := replicas[len(replicas)-1]
			is := known[program]
			if x.odd[program] == 0 {
				if is.Policy != 0 || is.Members != 0 {
					t.Errorf("%s: of %q: %+v", x.what, program, is)
				}
			} else if is.Policy != usual[program] || !slices.Equal(is.Odd, []string{last}) || is.Members != 1 || is.IsOdd() {
				t.Errorf("%s: of %q: %+v", x.what, program, is)
			}
		}
		// The aggregator responds to all members that have reported since its last response.
		heard := map[string]wire.VerdictRow{}
		for _, name := range all {
			if name != s.self {
				s.reportPolicy(name, 0)
			}
		}
		for end := s.now + 6*time.Second; s.now < end; {
			s.tick()
			maps.Copy(heard, s.firstRows())
		}
		for program, replicas := range by {
			for _, name := range replicas {
				row, ok := heard[name]
				drift := uint64(0)
				if x.odd[program] != 0 {
					drift = 1
				}
				if !ok || row.Policy != usual[program] || row.Drift != drift || row.Program != wire.ProgramOf(program) {
					t.Errorf("%s: %s of %q is told %+v", x.what, name, program, row)
				}
			}
		}
	}
	if err := tape.Replay(); err != nil {
		t.Error(err)
	}
}

// Broadcasts carry no policy, because members of the first two releases would apply it to
// themselves.
func TestBroadcastsCarryNoPolicy(t *testing.T) {
	all := names(12)
	s := newAmong(t, all, false)
	s.assignPrograms(all, "checkout")
	s.uses(1)
	for i, aggregatorName := range s.stewards[:2] {
		row := dim
		row.Program, row.Policy, row.Drift = wire.ProgramOf("checkout"), 9, 1
		s.hear(aggregatorName, row)
		casts := s.firstRows()
		if row, ok := casts[""]; !ok || row.AdmitRatio != dim.AdmitRatio || row.Program != wire.ProgramOf("checkout") || row.Policy != 0 || row.Drift != 0 {
			t.Errorf("%d: passed on %+v", i, casts)
		}
	}
	if d := s.drift(); d == nil || d.Program != "checkout" || !d.IsOdd() {
		t.Errorf("two stewards say that it differs: %+v", d)
	}
	told := closed
	told.Program = wire.ProgramOf("checkout")
	s.hear(s.stewards[0], told)
	s.hear(s.stewards[1], told)
	if d := s.drift(); d == nil || !d.IsOdd() {
		t.Errorf("what all are told has changed it: %+v", d)
	}
}

// A member uses only claims about its own program.
func TestDriftOfOtherProgramsIsNotOwn(t *testing.T) {
	all := names(12)
	s := newAmong(t, all, false)
	s.assignPrograms(all, "checkout", "nightly")
	s.uses(1)
	own, other := "checkout", "nightly"
	if slices.Index(all, s.self)%2 == 1 {
		own, other = other, own
	}
	about := func(program string, policy uint32, drift uint64) wire.VerdictRow {
		row := drifting(policy, drift)
		row.Program = wire.ProgramOf(program)
		return row
	}
	for _, x := range []struct {
		what string
		row  wire.VerdictRow
		want *member.Drift
	}{
		{"members without a program", drifting(9, 1), nil},
		{"the other program", about(other, 9, 1), nil},
		{"no drift", about(own, 9, 0), &member.Drift{}},
		{"drift", about(own, 9, 2), &member.Drift{Policy: 9, Members: 2}},
		{"the other program, later", about(other, 9, 0), &member.Drift{Policy: 9, Members: 2}},
		{"it is over", about(own, 9, 0), &member.Drift{}},
	} {
		for _, aggregatorName := range s.stewards {
			s.hear(aggregatorName, x.row)
		}
		if x.want != nil {
			x.want.Service, x.want.Program, x.want.Own = "svc", own, 1
		}
		if d := s.drift(); !reflect.DeepEqual(d, x.want) {
			t.Errorf("%s: got %+v, want %+v", x.what, d, x.want)
		}
	}
}

// An aggregator that uses the service counts itself too. It names at most 16 of the members that
// differ.
func TestOddNamesAreBounded(t *testing.T) {
	s := newAmong(t, names(60), true)
	s.uses(1)
	for i, member := range append(slices.Clone(s.stewards), s.others...) {
		policy := uint32(1)
		if i >= 30 {
			policy = uint32(i)
		}
		s.reportPolicy(member, policy)
	}
	s.tick()
	s.hear(s.stewards[0], drifting(1, 29))
	d := s.drift()
	if d == nil || d.Policy != 1 || d.Own != 1 || d.Members != 29 || len(d.Odd) != 16 || !slices.IsSorted(d.Odd) {
		t.Errorf("got %+v", d)
	}
}

// Reports carry the policy of each service to its aggregators, in one row for each service.
func TestReportsCarryThePolicy(t *testing.T) {
	s := newMember(t)
	s.samples = append(s.samples, member.Samples{Service: "other", Policy: 4, Endpoints: []model.Sample{{Endpoint: "x"}}})
	s.samples[0].Endpoints = append(s.samples[0].Endpoints, model.Sample{Endpoint: "z", Totals: model.Totals{Demand: 1}})
	s.uses(3)
	got, rows := map[string]int{}, 0
	for _, send := range s.out.Sends {
		m, err := wire.Decode(send.Data)
		if err != nil {
			t.Fatal(err)
		}
		if m.Report == nil {
			continue
		}
		for _, row := range m.Report.Rows {
			if rows++; row.Policy != 0 {
				got[fmt.Sprintf("%s %s %d", send.To, row.Service, row.Policy)]++
			}
		}
	}
	if len(got) < 4 || rows <= len(got) {
		t.Errorf("told in %d rows: %v", rows, got)
	}
	for what, n := range got {
		if n != 1 || !strings.HasSuffix(what, "svc 3") && !strings.HasSuffix(what, "other 4") {
			t.Errorf("told %d times: %s", n, what)
		}
	}
}

// TestDriftNamesMatchCount checks that an aggregator names the replicas that differ, also in the
// tick in which it forgets one.
func TestDriftNamesMatchCount(t *testing.T) {
	s, drifts := newAggregator(t), 0
	for i := range 140 {
		for j, from := range s.others {
			row := wire.ReportRow{Service: "svc", Policy: 7, Sample: model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll}}
			if j == 0 {
				if row.Policy = 8; i > 0 { // This member reports only once.
					continue
				}
			}
			s.report(from, row)
		}
		s.tick()
		for d := range s.node.Drifts(s.now) {
			if drifts++; d.Members != len(d.Odd) {
				t.Errorf("tick %d: %+v", i, d)
			}
		}
	}
	if drifts == 0 {
		t.Error("the steward has found no drift")
	}
}
