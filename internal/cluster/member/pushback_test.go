package member_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

func pushback(d time.Duration) wire.VerdictRow {
	row := closed
	row.Pushback = d
	return row
}

// TestPushbackNeedsTwoAggregators checks that retries wait as long as the second longest of the
// aggregators' pushbacks, and never more than thirty seconds.
func TestPushbackNeedsTwoAggregators(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct{ says, wants []time.Duration }{
		"one":           {[]time.Duration{10 * s}, []time.Duration{0}},
		"one of three":  {[]time.Duration{10 * s, 0, 0}, []time.Duration{0, 0, 0}},
		"two of three":  {[]time.Duration{10 * s, 0, 8 * s}, []time.Duration{0, 0, 8 * s}},
		"three":         {[]time.Duration{3 * s, 9 * s, 6 * s}, []time.Duration{0, 3 * s, 6 * s}},
		"exaggerations": {[]time.Duration{wire.MaxSpan, time.Hour}, []time.Duration{0, 30 * s}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMember(t)
			for i, d := range c.says {
				m.hear(m.stewards[i], pushback(d))
				want := c.wants[i]
				if want > 0 {
					want += m.now
				}
				if m.advice.PushbackUntil != want || m.advice.InForce() || m.advice.Tag != 0 || m.advice.Generation != 0 {
					t.Errorf("after %d: %+v at %v, want until %v", i+1, m.advice, m.now, want)
				}
			}
		})
	}
}

// TestPushbackRunsOut checks that a pushback ends on time, whether or not verdicts still arrive.
// Repeated verdicts neither prolong it nor cause new advice.
func TestPushbackRunsOut(t *testing.T) {
	for _, heard := range []time.Duration{time.Second, 20 * time.Second} { // verdicts while CLOSED count for 15 s
		m := newMember(t)
		m.wait(20 * time.Second)
		began := m.now
		end := began + 25*time.Second
		published := 0
		for m.now < end+time.Second {
			if m.now-began < heard {
				for i, x := range m.stewards { // each differs by a few milliseconds
					m.hear(x, pushback(end-m.now-time.Duration(i)*time.Millisecond))
					published += len(m.out.Advice)
				}
			}
			m.tick()
			published += len(m.out.Advice)
			switch left := m.advice.Pushback(m.now); {
			case m.now < end-2*time.Millisecond && (left > end-m.now || left < end-m.now-2*time.Millisecond):
				t.Fatalf("%v left %v after the beginning", left, m.now-began)
			case m.now >= end && (left != 0 || m.advice.PushbackUntil != 0):
				t.Fatalf("%v left after the end", left)
			}
		}
		if most := 12 + int(heard/time.Second); published > most { // Only the arrival of verdicts causes new advice, once a second.
			t.Errorf("published %d times", published)
		}
	}
}

// TestFailingNeedsTwoAggregators also checks that the number is rounded.
func TestFailingNeedsTwoAggregators(t *testing.T) {
	m := newMember(t)
	for i, c := range []struct {
		says uint64
		want int
	}{{1000, 0}, {3, 2}, {100, 64}} {
		row := closed
		row.Failing = c.says
		m.hear(m.stewards[i], row)
		if m.advice.FailingMembers != c.want {
			t.Errorf("%d failing, want %d", m.advice.FailingMembers, c.want)
		}
	}
	m.wait(16 * time.Second)
	if m.advice.FailingMembers != 0 {
		t.Errorf("%d failing by verdicts of long ago", m.advice.FailingMembers)
	}
}

// pushed is a report of a member that has just seen a pushback.
func pushed(calls uint64, d time.Duration) wire.ReportRow {
	row := reportRow("e", calls)
	row.Pushback.Left = d
	if d > 0 {
		row.Totals.FailFast = calls // It keeps coming with a 503.
	}
	return row
}

// TestPushbackIsPublished checks that reporters learn of a pushback in the tick after the second
// report and then once a second while it lasts, and that it is broadcast once.
func TestPushbackIsPublished(t *testing.T) {
	s := newAggregator(t)
	told := func(to string) (rows []wire.VerdictRow) {
		for _, x := range s.out.Sends {
			if m, err := wire.Decode(x.Data); err == nil && m.Verdicts != nil && x.To == to {
				rows = append(rows, m.Verdicts.Rows...)
			}
		}
		return rows
	}
	a, b := s.others[0], s.others[1]
	var calls uint64
	step := func(pushA, pushB time.Duration) {
		calls++
		s.report(a, pushed(calls, pushA))
		s.report(b, pushed(calls, pushB))
		s.tick()
	}
	for range 30 {
		step(0, 0)
	}
	s.node.ListDecisions()
	step(10*time.Second, 0)
	if d := s.out.Decisions[0].Is; d.Pushback != 0 || len(s.out.Broadcasts) > 0 {
		t.Fatalf("%v by one report, %d casts", d.Pushback, len(s.out.Broadcasts))
	}
	var casts, responses int
	for i := range 40 {
		step(10*time.Second, 10*time.Second)
		casts += len(s.out.Broadcasts)
		rows := told(b)
		responses += len(rows)
		if i == 0 && (len(rows) != 1 || rows[0].Pushback < 9*time.Second) {
			t.Errorf("at once: %+v", rows)
		}
	}
	// The pushback goes on for ten seconds, and its end moves with each report.
	if casts < 2 || casts > 3 || responses < 9 || responses > 12 {
		t.Errorf("%d casts and %d answers in ten seconds", casts, responses)
	}
	step(30*time.Second, 30*time.Second)
	if rows := told(a); len(s.out.Broadcasts) != 1 || len(rows) != 1 || rows[0].Pushback < 29*time.Second {
		t.Errorf("when it jumps: %d casts, %+v", len(s.out.Broadcasts), rows)
	}
}

// TestPushbackIsPassedOnOnce checks that a member passes on a pushback that goes far beyond
// what it knew, but not the updates of each second.
func TestPushbackIsPassedOnOnce(t *testing.T) {
	for _, d := range []time.Duration{time.Second, 2 * time.Second, 10 * time.Second, 30 * time.Second} {
		m := newMember(t)
		m.hear(m.stewards[0], closed)
		m.wait(10 * time.Second)
		casts := len(m.hear(m.stewards[0], pushback(d)).Broadcasts)
		if casts != 1 {
			t.Errorf("%v: %d casts at first", d, casts)
		}
		for i := range 60 { // the end moves, and between short pushbacks there is sometimes a gap
			m.wait(time.Second)
			if i%3 == 0 && d < 2*time.Second {
				m.hear(m.stewards[0], closed)
			}
			casts += len(m.hear(m.stewards[0], pushback(d)).Broadcasts)
		}
		if casts != 1 {
			t.Errorf("%v: %d casts in a minute", d, casts)
		}
		m.wait(6 * time.Second)
		if n := len(m.hear(m.stewards[0], pushback(d)).Broadcasts); n != 1 {
			t.Errorf("%v: %d casts after six seconds of silence", d, n)
		}
	}
}

// TestPushbackIsSharedBetweenNodes uses six complete members. If two are pushed back all of them
// wait; if only one is, the others do not.
func TestPushbackIsSharedBetweenNodes(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		names := []string{"a", "b", "c", "d", "e", "f"}
		roster := member.NewRoster(names)
		nodes := map[string]*member.Member{}
		calls := map[string]uint64{}
		advice := map[string]model.Advice{}
		for _, name := range names {
			nodes[name] = member.New(name, 1)
			nodes[name].SetMembers(roster)
		}
		now := time.Hour
		wishes := map[string]time.Duration{} // when each pushback ends
		var deliver func(by string, out *member.Output)
		deliver = func(by string, out *member.Output) {
			for _, a := range out.Advice {
				advice[by] = *a.Advice
			}
			sends := slices.Clone(out.Sends)
			for _, x := range sends {
				deliver(x.To, nodes[x.To].Deliver(now, x.Data))
			}
		}
		tick := func() {
			now += aggregator.Tick
			for _, name := range names {
				calls[name]++
				sample := model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll, Totals: model.Totals{Demand: calls[name], OK: calls[name]}}
				sample.Pushback.Left = max(wishes[name]-now, 0)
				if wishes[name] != 0 {
					sample.Totals.FailFast = 1 // It came with a 503.
				}
				deliver(name, nodes[name].Tick(now, []member.Samples{{Service: "svc", Endpoints: []model.Sample{sample}}}, 255))
			}
		}
		for range 24 {
			tick()
		}
		pushedBack := rapid.Permutation(names).Draw(t, "pushed back")[:rapid.IntRange(0, 3).Draw(t, "how many")]
		var ends []time.Duration
		for _, name := range pushedBack {
			wishes[name] = now + rapid.SampledFrom([]time.Duration{2 * time.Second, 5 * time.Second, 29 * time.Second}).Draw(t, "pushback")
			ends = append(ends, wishes[name])
		}
		for range 4 {
			tick()
		}
		var want time.Duration
		if slices.Sort(ends); len(ends) >= 2 {
			want = ends[len(ends)-2]
		}
		for _, name := range names {
			if got := advice[name].PushbackUntil; (got - want).Abs() > aggregator.Tick {
				t.Errorf("%v is pushed back; %s waits until %v, want %v (stewards %v)", pushedBack, name, got, want, quorum.Top(quorum.List(names), "svc"))
			}
		}
	})
}

// TestNoSinglePushback (G3) checks that retries wait no longer than a second aggregator confirms,
// whatever the first one sends.
func TestNoSinglePushback(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		m := newMember(t)
		var until time.Duration
		for range rapid.IntRange(1, 30).Draw(t, "rounds") {
			if d := pushbacks.Draw(t, "pushback"); rapid.Bool().Draw(t, "honest") {
				m.hear(rapid.SampledFrom(m.stewards[1:]).Draw(t, "steward"), pushback(d))
				until = max(until, m.now+d)
			}
			m.hear(m.stewards[0], anyVerdict.Draw(t, "lie"))
			for range rapid.IntRange(0, 20).Draw(t, "ticks") {
				m.tick()
			}
			if m.advice.PushbackUntil > until || m.advice.PushbackUntil > m.now+30*time.Second {
				t.Fatalf("at %v retries wait until %v; the honest say %v", m.now, m.advice.PushbackUntil, until)
			}
		}
	})
}
