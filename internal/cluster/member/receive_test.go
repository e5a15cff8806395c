package member_test

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

func reportRow(endpoint string, calls uint64) wire.ReportRow {
	return wire.ReportRow{Service: "svc", Health: 255, Sample: model.Sample{
		Endpoint: endpoint, AdmitRatio: model.AdmitAll, Timeout: time.Second,
		Totals: model.Totals{Demand: calls, OK: calls},
	}}
}

// TestDrops checks that whatever is ignored is counted by its reason.
func TestDrops(t *testing.T) {
	t.Run("verdict by a stranger", func(t *testing.T) {
		s := newMember(t)
		s.hear("stranger", dim)
		s.dropped(member.DropUnknownSender, 1)
	})
	t.Run("report by a stranger", func(t *testing.T) {
		s := newAggregator(t)
		s.report("stranger", reportRow("e", 1))
		s.dropped(member.DropUnknownSender, 1)
	})
	t.Run("verdicts by a member that is no steward", func(t *testing.T) {
		s := newMember(t)
		for range 3 {
			s.hear(s.others[0], dim)
		}
		s.tick()
		s.wants(1, inspect.RetryAll, 0)
		s.dropped(member.DropNotAggregator, 3)
	})
	t.Run("report to a member that is no steward", func(t *testing.T) {
		s := newMember(t)
		s.report(s.others[0], reportRow("e", 1), reportRow("f", 1))
		s.dropped(member.DropNotMine, 2)
	})
	t.Run("old verdicts", func(t *testing.T) {
		s := newMember(t)
		for _, x := range s.stewards {
			o := wire.Origin{Member: x, Incarnation: 2, Seq: 7}
			s.hearAs(o, 0, dim)
			s.hearAs(o, 0, closed)
			o.Seq = 6
			s.hearAs(o, 0, closed)
			s.hearAs(wire.Origin{Member: x, Incarnation: 1, Seq: 8}, 0, closed)
		}
		s.wants(.25, inspect.RetryNone, 3)
		if n := s.node.Stats().Repeated; n != 9 {
			t.Errorf("%d verdicts were known already, want 9", n)
		}
	})
	t.Run("own words", func(t *testing.T) {
		s := newMember(t)
		s.hear(s.self, dim)
		s.report(s.self, reportRow("e", 1))
		s.dropped(member.DropStale, 1)
	})
	t.Run("noise", func(t *testing.T) {
		s := newMember(t)
		for _, data := range [][]byte{nil, {}, {0}, {1, 1}, []byte("hello, world"), make([]byte, 5000)} {
			s.node.Deliver(s.now, data)
		}
		n := uint64(0)
		for _, k := range s.node.Stats().Malformed {
			n += k
		}
		if n != 6 || s.node.Stats().Received != 6 {
			t.Errorf("%+v", s.node.Stats())
		}
	})
	t.Run("names", func(t *testing.T) {
		for d, want := range []string{"stale", "stranger", "not-steward", "not-mine", "full"} {
			if got := member.Drop(d).String(); got != want {
				t.Errorf("%d is %q, want %q", d, got, want)
			}
		}
	})
}

// TestEchoIsOutranked checks that if a verdict under this member's own name has a higher
// sequence number than its own last one, its next verdicts have still higher ones.
func TestEchoIsOutranked(t *testing.T) {
	s := newAggregator(t)
	s.hearAs(wire.Origin{Member: s.self, Incarnation: 1, Seq: 1 << 40}, 0, dim)
	s.report(s.others[0], reportRow("e", 1))
	s.tick()
	for _, x := range s.out.Sends {
		m, err := wire.Decode(x.Data)
		if err != nil || m.Verdicts.Origin.Seq <= 1<<40 {
			t.Errorf("%+v, %v", m.Verdicts, err)
		}
	}
	if len(s.out.Sends) == 0 {
		t.Error("no verdicts")
	}
}

// TestRelay checks that a member relays a change once, when it first receives it, with the original
// author and age, and relays nothing else.
func TestRelay(t *testing.T) {
	s := newMember(t)
	from := s.stewards[0]
	casts := func(o wire.Origin, age time.Duration, row wire.VerdictRow) int {
		t.Helper()
		out := s.hearAs(o, age, row)
		for _, c := range out.Broadcasts {
			m, err := wire.Decode(c.Data)
			if err != nil || m.Verdicts == nil || m.Verdicts.Origin != o || m.Verdicts.Age != age || len(m.Verdicts.Rows) != 1 || !reflect.DeepEqual(m.Verdicts.Rows[0], row) {
				t.Errorf("relayed %+v, %v", m.Verdicts, err)
			}
		}
		return len(out.Broadcasts)
	}
	for i, c := range []struct {
		row  wire.VerdictRow
		want int
	}{
		{closed, 0}, {closed, 0}, {dim, 1}, {dim, 0},
		{verdict(.5, inspect.RetryNone, wire.Throttled), 1},
		{verdict(1, inspect.RetryNone, wire.Throttled), 1},
		{verdict(1, inspect.RetryNone, wire.NotLoad), 1},
		{notLoad, 1}, {closed, 1}, {closed, 0},
	} {
		o := wire.Origin{Member: from, Seq: uint64(i + 1)}
		if n := casts(o, time.Second, c.row); n != c.want {
			t.Errorf("verdict %d: %d casts, want %d", i, n, c.want)
		}
		if n := casts(o, time.Second, c.row); n != 0 {
			t.Errorf("verdict %d again: %d casts", i, n)
		}
	}
	// An aggregator's first verdict is a change if it reports an unhealthy endpoint.
	if n := casts(wire.Origin{Member: s.stewards[1], Seq: 1}, 0, notLoad); n != 1 {
		t.Errorf("%d casts", n)
	}
}

// TestBroadcastKeys checks that a broadcast replaces only broadcasts of the same aggregator about
// the same endpoint, whatever bytes the names contain.
func TestBroadcastKeys(t *testing.T) {
	keys := map[string]string{}
	for _, service := range []string{"a", "a\x00b", "a\x00", "ab", "aa"} {
		for _, endpoint := range []string{"b\x00c", "c", "\x00c", "bc", "a"} {
			for _, aggregatorName := range []string{"b", "b\x00", "ba"} {
				n := member.New("self", 1)
				n.SetMembers(member.NewRoster([]string{"self", aggregatorName}))
				row := dim
				row.Service, row.Endpoint = service, endpoint
				data, err := wire.AppendVerdicts(nil, &wire.Verdicts{Origin: wire.Origin{Member: aggregatorName, Seq: 1}, Rows: []wire.VerdictRow{row}})
				if err != nil {
					t.Fatal(err)
				}
				out := n.Deliver(time.Hour, data)
				if len(out.Broadcasts) != 1 {
					t.Fatalf("%d casts", len(out.Broadcasts))
				}
				what := fmt.Sprintf("%q of %q by %q", endpoint, service, aggregatorName)
				if other, ok := keys[out.Broadcasts[0].Key]; ok {
					t.Errorf("%s has the key of %s", what, other)
				}
				keys[out.Broadcasts[0].Key] = what
			}
		}
	}
}

// TestPeerAggregatorsAreInformed checks that aggregators which do not use a service still learn
// from each other which endpoints are not CLOSED, at every change and once a second.
func TestPeerAggregatorsAreInformed(t *testing.T) {
	s := newAggregator(t)
	unhealthy := s.now + 10*time.Second
	told := func() (rows int) {
		for _, x := range s.out.Sends {
			if x.To == s.stewards[0] || x.To == s.stewards[1] {
				m, err := wire.Decode(x.Data)
				if err != nil {
					t.Fatal(err)
				}
				for _, row := range m.Verdicts.Rows {
					if row.Endpoint == "e" || s.now < unhealthy { // During a fault, verdicts about other endpoints are sent too, because their shares change.
						rows++
					}
				}
			}
		}
		return rows
	}
	feed := func(seconds int, fail bool) (rows int) {
		for range 4 * seconds {
			for i, from := range s.others[:2] {
				row := reportRow("e", uint64(s.now/time.Millisecond))
				row.Service, row.Flow.Sent = "svc", row.Totals.Demand
				if fail {
					row.Totals.OK, row.Totals.FailFast = uint64(time.Hour/time.Millisecond), row.Totals.Demand-uint64(time.Hour/time.Millisecond)
				}
				s.report(from, row, reportRow(fmt.Sprint("well-", i), uint64(s.now/time.Millisecond)))
				rows += told()
			}
			s.tick()
			rows += told()
		}
		return rows
	}
	if n := feed(10, false); n != 0 {
		t.Errorf("told %d rows while all is well", n)
	}
	// Changes about one endpoint are sent to two aggregators, immediately and then once a second.
	// Besides the state, the endpoint's ejected share changes.
	if n := feed(10, true); n < 2*10 || n > 2*13 {
		t.Errorf("told %d rows in 10 s of trouble, want about 22", n)
	}
}

// TestSteadyFailuresAreNotBroadcast checks that aggregators do not gossip about an endpoint when
// only its failure rate and its callers' timeouts fluctuate.
func TestSteadyFailuresAreNotBroadcast(t *testing.T) {
	s := newAggregator(t)
	var totals model.Totals
	casts := 0
	for i := range uint64(80) {
		totals.Demand += 100
		totals.FailFast += 20 + 3*(i%7)
		totals.OK = totals.Demand - totals.FailFast
		for _, from := range s.others[:2] {
			row := reportRow("e", 0)
			row.Totals, row.Timeout = totals, time.Second+time.Duration(i%5)*time.Millisecond
			s.report(from, row)
		}
		casts += len(s.tick().Broadcasts)
	}
	if casts > 2 {
		t.Errorf("%d messages to all in 20 s", casts)
	}
}
