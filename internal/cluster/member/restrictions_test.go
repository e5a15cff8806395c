package member_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestRestrictionsAreSnapshots checks that later verdicts do not change a restriction, and that its
// verdicts age until they are encoded.
func TestRestrictionsAreSnapshots(t *testing.T) {
	m := newMember(t)
	row := verdict(.25, inspect.RetryNone, wire.Throttled)
	for _, name := range m.stewards {
		m.hear(name, row)
	}
	snapshot := m.node.AppendRestrictions(nil, m.now)[0]
	for _, name := range m.stewards {
		m.hear(name, verdict(.5, inspect.RetryNone, wire.Throttled))
	}
	m.wait(time.Second)
	if snapshot.AdmitRatio != row.AdmitRatio || len(snapshot.Verdicts) != len(m.stewards) {
		t.Fatalf("the snapshot has %d verdicts and the advice %+v", len(snapshot.Verdicts), snapshot.Advice)
	}
	for _, v := range snapshot.Verdicts {
		data, err := v.Encode(m.now)
		if err != nil {
			t.Fatal(err)
		}
		got, err := wire.Decode(data)
		if err != nil {
			t.Fatal(err)
		}
		if got.Verdicts.Age != time.Second || got.Verdicts.Rows[0].AdmitRatio != row.AdmitRatio {
			t.Errorf("got %+v, want the first verdict with an age of 1 s", got.Verdicts)
		}
	}
}

// TestRestrictionsShareVerdicts checks that a restriction allocates only the list of its verdicts.
func TestRestrictionsShareVerdicts(t *testing.T) {
	if testenv.RaceDetector {
		t.Skip("the race detector allocates")
	}
	m := newMember(t)
	for _, name := range m.stewards {
		m.hear(name, verdict(.25, inspect.RetryNone, wire.Throttled))
	}
	all := m.node.AppendRestrictions(nil, m.now)
	allocations := testing.AllocsPerRun(10, func() { all = m.node.AppendRestrictions(all[:0], m.now) })
	if len(all) != 1 || allocations > 1 {
		t.Errorf("%v allocations for %d restrictions, want one of each", allocations, len(all))
	}
}
