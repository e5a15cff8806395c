package member_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

var anyVerdict = rapid.Custom(func(t *rapid.T) wire.VerdictRow {
	span := rapid.Map(rapid.Int64Range(0, int64(wire.MaxSpan/time.Microsecond)), func(us int64) time.Duration { return time.Duration(us) * time.Microsecond })
	count := rapid.Uint64Range(0, wire.MaxCount)
	return wire.VerdictRow{
		Service: "svc", Endpoint: "e", Program: wire.ProgramOf(""),
		AdmitRatio: model.Ratio(rapid.SampledFrom([]uint16{0, 1, 100, 655, 4096, 16384, 40000, 65535}).Draw(t, "phi")),
		Mode:       rapid.SampledFrom([]inspect.RetryMode{inspect.RetryAll, inspect.RetryRatio, inspect.RetryNone}).Draw(t, "mode"),
		State:      rapid.SampledFrom([]wire.State{wire.Closed, wire.NotLoad, wire.Throttled}).Draw(t, "state"),
		Baseline:   span.Draw(t, "baseline"), SlowFrom: span.Draw(t, "thr"), Latency: span.Draw(t, "latency"), Window: span.Draw(t, "window"),
		Demand: count.Draw(t, "demand"), Reporters: rapid.SampledFrom([]uint64{0, 1, 2, wire.MaxCount}).Draw(t, "reporters"),
		Failures: count.Draw(t, "failures"), Outcomes: count.Draw(t, "outcomes"),
		Failing:  rapid.SampledFrom([]uint64{0, 1, 2, 3, 100, wire.MaxCount}).Draw(t, "failing"),
		Pushback: rapid.OneOf(rapid.Just(time.Duration(0)), span, pushbacks).Draw(t, "pushback"),
		Back:     rapid.SampledFrom([]model.Share{0, 1, 100}).Draw(t, "back"),
		Mix:      rapid.SampledFrom([]model.Mix{{}, {Plus: 40, Sheddable: 40}, {Plus: 90}, {Plus: 30, Sheddable: 97}}).Draw(t, "mix"),
	}
})

// pushbacks are lengths below the limit.
var pushbacks = rapid.Map(rapid.IntRange(1, 30_000), func(ms int) time.Duration { return time.Duration(ms) * time.Millisecond })

// sentVerdict is a verdict in transit.
type sentVerdict struct {
	origin wire.Origin
	row    wire.VerdictRow
}

// TestMergeLaws checks that verdicts may be repeated and reordered in any way and still lead to
// the same advice.
func TestMergeLaws(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s, shuffled := newMember(t), newMember(t)
		var all []sentVerdict
		for i := range rapid.IntRange(1, 12).Draw(t, "verdicts") {
			aggregatorName := rapid.SampledFrom(s.stewards).Draw(t, "steward")
			o := wire.Origin{Member: aggregatorName, Incarnation: uint64(i / 8), Seq: uint64(i)}
			all = append(all, sentVerdict{o, anyVerdict.Draw(t, "row")})
		}
		for _, v := range all {
			s.hearAs(v.origin, 0, v.row)
		}
		for _, v := range rapid.Permutation(slices.Concat(all, all)).Draw(t, "shuffled") {
			shuffled.hearAs(v.origin, 0, v.row)
		}
		for range 100 { // They must not diverge later either.
			a, b := s.advice, shuffled.advice
			if a.AdmitRatio != b.AdmitRatio || a.Mode != b.Mode || a.FreshVerdicts != b.FreshVerdicts || a.Source != b.Source || a.SlowFrom != b.SlowFrom ||
				a.FailingMembers != b.FailingMembers || a.Mix != b.Mix || (max(a.PushbackUntil, s.now)-max(b.PushbackUntil, s.now)).Abs() >= 250*time.Millisecond {
				t.Fatalf("in order %+v, shuffled %+v", a, b)
			}
			s.tick()
			shuffled.tick()
		}
	})
}

// TestStaleOnlyFades (G4) checks that without new verdicts the admit ratio never falls, and that
// soon no restriction is left.
func TestStaleOnlyFades(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s := newMember(t)
		for i := range rapid.IntRange(1, 20).Draw(t, "verdicts") {
			age := time.Duration(rapid.IntRange(0, 20_000).Draw(t, "age")) * time.Millisecond
			s.hearAs(wire.Origin{Member: rapid.SampledFrom(s.stewards).Draw(t, "steward"), Seq: uint64(i + 1)}, age, anyVerdict.Draw(t, "row"))
			for range rapid.IntRange(0, 30).Draw(t, "ticks") {
				s.tick()
			}
		}
		was := s.advice
		for end := s.now + 43*time.Second; s.now < end; was = s.advice { // 15 s valid, 10 s kept, 17 doublings
			if s.tick(); s.advice.AdmitRatio < was.AdmitRatio {
				t.Fatalf("phi fell from %d to %d with nothing new to hear", was.AdmitRatio, s.advice.AdmitRatio)
			}
			if s.advice.PushbackUntil > was.PushbackUntil+250*time.Millisecond { // Smaller differences come from rounded ages.
				t.Fatalf("retries wait until %v, not %v any more, with nothing new to hear", s.advice.PushbackUntil, was.PushbackUntil)
			}
			if s.advice.FreshVerdicts > was.FreshVerdicts {
				t.Fatalf("%d fresh after %d", s.advice.FreshVerdicts, was.FreshVerdicts)
			}
		}
		s.wants(1, inspect.RetryAll, 0)
	})
}

// TestNoSingleAggregatorDecides (G3) checks that advice stays between the verdicts of two
// aggregators, whatever a third one sends and however often. With only one other aggregator, the
// advice is no more restrictive than its verdict.
func TestNoSingleAggregatorDecides(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s := newMember(t)
		liar, b, c := s.stewards[0], s.stewards[1], s.stewards[2]
		both := rapid.Bool().Draw(t, "two others")
		for range rapid.IntRange(1, 15).Draw(t, "rounds") {
			x, y := honest.Draw(t, "b"), honest.Draw(t, "c")
			s.hear(b, x)
			if both {
				s.hear(c, y)
			} else {
				y = closed
			}
			for range rapid.IntRange(1, 3).Draw(t, "lies") {
				s.hear(liar, anyVerdict.Draw(t, "lie"))
			}
			a := s.advice
			if a.AdmitRatio < min(x.AdmitRatio, y.AdmitRatio) || a.Mode > max(x.Mode, y.Mode) {
				t.Fatalf("phi %d and retries %v, more restrictive than %d, %v and %d, %v", a.AdmitRatio, a.Mode, x.AdmitRatio, x.Mode, y.AdmitRatio, y.Mode)
			}
			if both && (a.AdmitRatio > max(x.AdmitRatio, y.AdmitRatio) || a.Mode < min(x.Mode, y.Mode)) {
				t.Fatalf("phi %d and retries %v, less than %d, %v and %d, %v agree on", a.AdmitRatio, a.Mode, x.AdmitRatio, x.Mode, y.AdmitRatio, y.Mode)
			}
			if rapid.Bool().Draw(t, "tick") {
				s.tick()
			}
		}
	})
}

var honest = rapid.Custom(func(t *rapid.T) wire.VerdictRow {
	switch rapid.IntRange(0, 3).Draw(t, "state") {
	case 0:
		return closed
	case 1:
		return notLoad
	}
	return verdict(rapid.Float64Range(.001, 1).Draw(t, "phi"), inspect.RetryNone, wire.Throttled)
})

// TestIsolatedMember (G2) checks that a member which receives nothing from the other members never
// restricts anything, whatever it counts itself.
func TestIsolatedMember(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		n := member.New("self", 1)
		var members []string
		others := rapid.IntRange(0, 6).Draw(t, "others")
		for i := range others {
			members = append(members, fmt.Sprint("member-", i))
		}
		n.SetMembers(member.NewRoster(append(members, "self")))
		sample := model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll, Timeout: time.Second}
		now := time.Hour
		for range rapid.IntRange(1, 100).Draw(t, "ticks") {
			now += 250 * time.Millisecond
			c := rapid.Uint64Range(0, 1000)
			ok, slow, fast := c.Draw(t, "ok"), c.Draw(t, "slow"), c.Draw(t, "fast")
			for _, f := range []struct{ n, more *uint64 }{{&sample.Totals.OK, &ok}, {&sample.Totals.FailSlow, &slow}, {&sample.Totals.FailFast, &fast}} {
				*f.n += *f.more
			}
			sample.Totals.Demand += ok + slow + fast
			sample.Pushback.Left = pushbacks.Draw(t, "pushback")
			sample.TaggedSent = sample.Totals.Demand
			out := n.Tick(now, []member.Samples{{Service: "svc", Endpoints: []model.Sample{sample}}}, 255)
			for _, a := range out.Advice {
				restricted := a.InForce() && (others > 0 || a.Source != inspect.SourceLocal || a.Evidence.Aggregator != "")
				if restricted || a.RecentlyCoordinated && !a.Advisory || a.Eject > 0 || a.PushbackUntil != 0 || a.FailingMembers != 0 {
					t.Fatalf("%+v", a)
				}
			}
		}
	})
}

// A server that sheds load without a rising latency gets no ban on retries.
func TestSheddingByClassWithRetriesAllowed(t *testing.T) {
	s := newMember(t)
	for _, name := range s.stewards {
		s.hearAs(wire.Origin{Member: name, Seq: 1}, 0, wire.VerdictRow{
			Service: "svc", Endpoint: "e", Program: wire.ProgramOf(""), AdmitRatio: model.AdmitAll, Mode: inspect.RetryAll, Reporters: 2, Outcomes: 100, Failures: 40,
			Back: 100, Mix: model.Mix{Sheddable: 97},
		})
	}
	if s.advice.AdmitRatio == model.AdmitAll || s.advice.Evidence.Failures != 40 {
		t.Errorf("got %+v, want shedding with the evidence of the verdicts", s.advice)
	}
}
