package member_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestSecondMostRestrictive checks that advice takes the second most restrictive admit ratio and,
// separately, the second most restrictive retry mode.
func TestSecondMostRestrictive(t *testing.T) {
	deeper := verdict(.125, inspect.RetryNone, wire.Throttled)
	odd := verdict(.5, inspect.RetryAll, wire.Throttled) // No correct aggregator decides this.
	for _, c := range []struct {
		name string
		rows []wire.VerdictRow
		phi  float64
		mode inspect.RetryMode
	}{
		{"all is well", []wire.VerdictRow{closed, closed, closed}, 1, inspect.RetryAll},
		{"one dims", []wire.VerdictRow{dim, closed, closed}, 1, inspect.RetryAll},
		{"two dim", []wire.VerdictRow{dim, dim, closed}, .25, inspect.RetryNone},
		{"two dim, differently", []wire.VerdictRow{dim, deeper, closed}, .25, inspect.RetryNone},
		{"three dim", []wire.VerdictRow{dim, deeper, deeper}, .125, inspect.RetryNone},
		{"one dims, one has fewer retries", []wire.VerdictRow{dim, notLoad, closed}, 1, inspect.RetryRatio},
		{"phi and mode from different ones", []wire.VerdictRow{odd, dim, notLoad}, .5, inspect.RetryRatio},
		{"two of two", []wire.VerdictRow{dim, deeper}, .25, inspect.RetryNone},
		{"one of two", []wire.VerdictRow{dim, closed}, 1, inspect.RetryAll},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newMember(t)
			for i, row := range c.rows {
				s.hear(s.stewards[i], row)
			}
			s.wants(c.phi, c.mode, len(c.rows))
		})
	}
	t.Run("one alone", func(t *testing.T) {
		s := newMember(t)
		s.hear(s.stewards[0], dim)
		s.tick()
		s.wants(1, inspect.RetryAll, 1)
	})
}

// TestLongTimeoutsAreExempt checks that a restriction for callers with a short timeout does not
// apply to a member whose timeout is four times as long, if two aggregators say so.
func TestLongTimeoutsAreExempt(t *testing.T) {
	exempt := func(patience time.Duration) wire.VerdictRow {
		row := dim
		row.CallerTimeout = patience
		return row
	}
	for _, c := range []struct {
		name string
		rows []wire.VerdictRow
		phi  float64
		mode inspect.RetryMode
	}{
		{"it waits for long", []wire.VerdictRow{exempt(250 * time.Millisecond), exempt(250 * time.Millisecond), dim}, 1, inspect.RetryAll},
		{"it does not", []wire.VerdictRow{exempt(300 * time.Millisecond), exempt(300 * time.Millisecond), exempt(300 * time.Millisecond)}, .25, inspect.RetryNone},
		{"only one steward says so", []wire.VerdictRow{exempt(250 * time.Millisecond), dim, dim}, .25, inspect.RetryNone},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newMember(t)
			s.samples[0].Endpoints[0].Timeout = time.Second
			s.tick()
			for i, row := range c.rows {
				s.hear(s.stewards[i], row)
			}
			s.wants(c.phi, c.mode, len(c.rows))
		})
	}
}

// TestAdviceFades checks what happens without new verdicts. They stay fresh for 5 s. The admit
// ratio then doubles each second, with retries off, and finally local rules
// apply. A single remaining aggregator makes no difference.
func TestAdviceFades(t *testing.T) {
	for _, voices := range []int{0, 1} {
		s := newMember(t)
		for _, x := range s.stewards {
			s.hear(x, dim)
		}
		heard, tag, era := s.now, s.advice.Tag, s.advice.Generation
		for s.now < heard+19*time.Second {
			if voices > 0 {
				s.hear(s.stewards[0], verdict(.01, inspect.RetryNone, wire.Throttled))
			}
			s.tick()
			switch gone := s.now - heard; {
			case gone < 5*time.Second:
				s.wants(.25, inspect.RetryNone, 3)
			case gone == 5*time.Second:
				s.wants(.25, inspect.RetryNone, voices)
			case gone < 6*time.Second:
				s.wants(float64(2*model.RatioOf(.25))/65535, inspect.RetryNone, voices)
			default:
				s.wants(1, inspect.RetryAll, voices)
			}
		}
		if s.advice.Tag != tag+2 {
			t.Errorf("tag %d after two changes from %d", s.advice.Tag, tag)
		}
		if s.advice.Generation != era+1 {
			t.Errorf("era %d after advice ended once in %d", s.advice.Generation, era)
		}
	}
}

// TestClosedLasts checks that verdicts about a healthy endpoint stay fresh for 15 s.
func TestClosedLasts(t *testing.T) {
	s := newMember(t)
	for _, x := range s.stewards {
		s.hear(x, closed)
	}
	s.wait(14 * time.Second)
	s.wants(1, inspect.RetryAll, 3)
	s.wait(time.Second)
	s.wants(1, inspect.RetryAll, 0)
}

// TestAge checks that a verdict's time in transit counts towards its age.
func TestAge(t *testing.T) {
	s := newMember(t)
	for i, x := range s.stewards {
		s.hearAs(wire.Origin{Member: x, Seq: 1}, time.Duration(i)*2*time.Second, dim)
	}
	s.wants(.25, inspect.RetryNone, 3)
	s.wait(time.Second)
	s.wants(.25, inspect.RetryNone, 2)
	if s.advice.AsOf > s.now-time.Second {
		t.Errorf("as of %v, %v ago", s.advice.AsOf, s.now-s.advice.AsOf)
	}
	s.hearAs(wire.Origin{Member: s.stewards[2], Seq: 2}, wire.MaxAge, dim)
	s.wants(.25, inspect.RetryNone, 2)
}

// TestBusyMembersLimitThemselves checks that the admit ratio is only informational for a member
// with enough traffic, and that the member keeps none of it after losing the aggregators.
func TestBusyMembersLimitThemselves(t *testing.T) {
	for _, busy := range []bool{false, true} {
		s := newMember(t)
		s.busy = busy
		s.wait(5 * time.Second)
		is := func(when string, admitRatio float64, binds bool) {
			t.Helper()
			if a := s.advice; a.ReplacesBreaker() != binds || a.AdmitRatio != model.RatioOf(admitRatio) || a.AllowsRetries() == binds {
				t.Errorf("busy %v, %s: %v may go, retries %v, and it binds: %v; want %v, %v", busy, when, a.AdmitRatio.Float(), a.AllowsRetries(), a.ReplacesBreaker(), admitRatio, binds)
			}
		}
		all := func(row wire.VerdictRow) {
			for _, x := range s.stewards {
				s.hear(x, row)
			}
		}
		all(dim)
		is("dimmed", .25, !busy)
		s.wait(5 * time.Second)
		if busy {
			is("without stewards", 1, false)
		} else {
			is("without stewards", .25, true)
		}
		all(closed)
		is("in the end", 1, false)
	}
}

// TestEndOfRestriction checks that the tag grows with every change of the admit ratio, and the era
// when a restriction ends.
func TestEndOfRestriction(t *testing.T) {
	s := newMember(t)
	for _, c := range []struct {
		row      wire.VerdictRow
		tag, era uint64
	}{
		{closed, 0, 0},
		{notLoad, 0, 0}, // The admit ratio stays 1.
		{dim, 1, 0},
		{verdict(.5, inspect.RetryNone, wire.Throttled), 2, 0},
		{verdict(1, inspect.RetryNone, wire.Throttled), 3, 0}, // on probation
		{closed, 3, 1},
		{notLoad, 3, 1},
		{closed, 3, 2},
	} {
		for _, x := range s.stewards {
			s.hear(x, c.row)
		}
		if s.advice.Tag != c.tag || s.advice.Generation != c.era {
			t.Errorf("after %v at %.4f: tag %d, era %d; want %d, %d", c.row.State, c.row.AdmitRatio.Float(), s.advice.Tag, s.advice.Generation, c.tag, c.era)
		}
		s.tick()
	}
}

// TestStandaloneTakesNoAdvice checks a member that has lost its cluster. It relaxes the last
// restriction and then follows local rules, whatever it decides as the only remaining
// aggregator.
func TestStandaloneTakesNoAdvice(t *testing.T) {
	s := newMember(t)
	for _, x := range s.stewards {
		s.hear(x, dim)
	}
	s.node.SetMembers(member.NewRoster([]string{s.self}))
	s.tick()
	s.wants(.25, inspect.RetryNone, 0)
	s.wait(12 * time.Second)
	s.wants(1, inspect.RetryAll, 0)
}

// TestOnlyAboutOneReporter checks that a verdict based on one reporter
// binds no member. An only caller follows its own concurrency limit.
func TestOnlyAboutOneReporter(t *testing.T) {
	one := dim
	one.Reporters = 1
	quiet := newMember(t)
	quiet.idle = true
	quiet.wait(20 * time.Second)
	busy := newMember(t)
	for _, s := range []*single{busy, quiet} {
		for _, x := range s.stewards {
			s.hear(x, one)
		}
	}
	if a := busy.advice; !a.Advisory || !a.AllowsRetries() {
		t.Errorf("an only caller does not follow its own limit: %+v", a)
	}
	quiet.idle = false
	quiet.tick()
	quiet.wants(1, inspect.RetryAll, 3)
	for _, x := range quiet.stewards {
		quiet.hear(x, dim) // other members have failures too
	}
	quiet.wants(.25, inspect.RetryNone, 3)
}

// TestHealthNeedsTwo checks that the time of last known health needs two aggregators, and that it
// is kept when their verdicts stop.
func TestHealthNeedsTwo(t *testing.T) {
	fine, failing := closed, closed
	fine.Outcomes, fine.Failures, fine.Window = 40, 20, 500*time.Millisecond
	failing.Outcomes, failing.Failures = 40, 21
	for _, tc := range []struct {
		rows []wire.VerdictRow
		want bool
	}{
		{[]wire.VerdictRow{closed, closed, closed}, false},
		{[]wire.VerdictRow{fine}, false},
		{[]wire.VerdictRow{fine, closed, failing}, false},
		{[]wire.VerdictRow{fine, closed, fine}, true},
		{[]wire.VerdictRow{failing, fine, fine}, true},
	} {
		s := newMember(t)
		for i, row := range tc.rows {
			s.hear(s.stewards[i], row)
		}
		at := s.now
		s.wait(20 * time.Second)
		want := time.Duration(0)
		if tc.want {
			want = at - fine.Window
		}
		if s.advice.HealthyUntil != want {
			t.Errorf("%+v: well as of %v, want %v", tc.rows, s.advice.HealthyUntil, want)
		}
	}
}

// TestHealthyPeriodRestarts checks that the healthy period starts anew after an outage, or after a
// time without verdicts.
func TestHealthyPeriodRestarts(t *testing.T) {
	fine, failing := closed, closed
	fine.Outcomes, fine.Window = 40, 500*time.Millisecond
	failing.Outcomes, failing.Failures, failing.Window = 40, 40, 500*time.Millisecond
	for _, tc := range []struct {
		what   string
		rows   []wire.VerdictRow // the verdicts of two aggregators in each second
		gap    time.Duration     // in the seconds before the last
		always bool
	}{
		{"all the time", []wire.VerdictRow{fine, fine, fine, fine}, 0, true},
		{"with a second of silence", []wire.VerdictRow{fine, fine, fine}, 2 * time.Second, true},
		{"nobody calls for two seconds", []wire.VerdictRow{fine, closed, closed, fine}, 0, true},
		{"an outage", []wire.VerdictRow{fine, failing, fine}, 0, false},
		{"with the verdicts about one of many endpoints", []wire.VerdictRow{fine, fine, fine}, 9500 * time.Millisecond, true},
		{"nobody is heard", []wire.VerdictRow{fine, fine}, 13 * time.Second, false},
	} {
		s := newMember(t)
		first := s.now - fine.Window
		for i, row := range tc.rows {
			if i == len(tc.rows)-1 {
				s.wait(tc.gap)
			}
			for _, name := range s.stewards[:2] {
				s.hear(name, row)
			}
			if i < len(tc.rows)-1 {
				s.wait(time.Second)
			}
		}
		last := s.now - fine.Window
		want := first
		if !tc.always {
			want = last
		}
		if a := &s.advice; a.HealthyUntil != last || a.HealthyFrom != want {
			t.Errorf("%s: well from %v to %v, want %v to %v", tc.what, a.HealthyFrom, a.HealthyUntil, want, last)
		}
	}
}

// TestThresholdNeedsTwo checks that no single aggregator decides the endpoint's latency, or the
// latency above which a success is slow.
func TestThresholdNeedsTwo(t *testing.T) {
	for _, lie := range []time.Duration{0, time.Microsecond, wire.MaxSpan} {
		s := newMember(t)
		liar, honest := closed, closed
		honest.Latency = 30 * time.Millisecond
		liar.SlowFrom, liar.Baseline, liar.Latency = lie, lie, lie
		s.hear(s.stewards[0], liar)
		s.hear(s.stewards[1], honest)
		s.hear(s.stewards[2], honest)
		s.tick()
		if s.advice.SlowFrom != closed.SlowFrom {
			t.Errorf("threshold %v, want %v", s.advice.SlowFrom, closed.SlowFrom)
		}
		if want := (model.Speed{Lately: honest.Latency, Usually: closed.Baseline}); s.advice.Speed != want {
			t.Errorf("it seems to take %v, want %v", s.advice.Speed, want)
		}
	}
}
