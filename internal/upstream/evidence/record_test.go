package evidence

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/model"
)

// at returns the time that is ms milliseconds into a test. It is never 0, which means "unknown".
func at(ms int) time.Duration { return time.Hour + time.Duration(ms)*time.Millisecond }

func TestBrokenResponses(t *testing.T) {
	type event func(*Record, time.Duration) model.Outcome
	ends := func(o model.Outcome) event {
		return func(r *Record, now time.Duration) model.Outcome {
			settled := r.Settle(now, o)
			r.Add(now, settled, 0)
			return settled
		}
	}
	broke := func(began time.Duration, stalled bool) event {
		return func(r *Record, now time.Duration) model.Outcome {
			o, _ := r.Broke(now, began, stalled)
			return o
		}
	}
	begins, reported := ends(model.Success), broke(0, false)
	cut := func(began int) event { return broke(at(began), false) }
	const ok, failed, neutral, unproven = model.Success, model.Failure, model.Neutral, model.Unproven
	for name, steps := range map[string][]struct {
		ms    int
		event event
		want  model.Outcome
	}{
		"a break cancels one success":           {{10, cut(0), failed}, {20, begins, unproven}, {30, begins, ok}},
		"one reload is one failure":             {{10, cut(0), failed}, {20, begins, unproven}, {900, cut(5), neutral}},
		"so is a second reload":                 {{10, cut(0), failed}, {500, cut(20), failed}, {501, cut(30), neutral}},
		"breaks between responses":              {{10, cut(0), failed}, {500, cut(20), failed}, {501, begins, unproven}, {502, cut(30), failed}},
		"a lasting response is a proof":         {{10, cut(0), failed}, {10, cut(0), neutral}, {20, begins, unproven}, {1020, begins, ok}},
		"an outage explains a break":            {{10, cut(0), failed}, {20, ends(failed), failed}, {30, begins, ok}},
		"an old stream is cut":                  {{3600_000, cut(0), neutral}, {3600_001, begins, ok}},
		"an old stream stalls":                  {{3600_000, broke(at(0), true), failed}},
		"a report without a success":            {{60_000, reported, failed}, {60_001, begins, ok}},
		"simultaneous means within 250 ms":      {{10, cut(0), failed}, {500, cut(20), failed}, {750, cut(30), failed}},
		"a newer response is a new event":       {{10, cut(0), failed}, {30, cut(20), failed}},
		"each repeated break counts":            {{10, cut(0), failed}, {20, begins, unproven}, {30, cut(20), failed}, {31, cut(5), failed}},
		"a success in between is no repetition": {{10, cut(0), failed}, {20, begins, unproven}, {25, begins, ok}, {30, cut(20), failed}, {31, cut(21), neutral}},
		"a proof takes twice as long as the break": {
			{2000, cut(0), failed}, {2000, cut(0), neutral}, {2000, cut(0), neutral}, {3000, begins, unproven}, {6999, begins, unproven}, {7000, begins, ok},
		},
		"a report needs a proof of 10 s": {
			{10, reported, failed}, {10, reported, failed}, {10, reported, failed}, {20, begins, unproven}, {10_019, begins, unproven}, {10_020, begins, ok},
		},
		"a report keeps the longer proof of its run": {
			{20_000, cut(0), failed}, {21_000, begins, unproven}, {22_000, reported, failed}, {22_000, reported, failed}, {23_000, begins, unproven}, {40_000, begins, unproven},
		},
		"an unproven response can break too": {{10, cut(0), failed}, {5000, begins, unproven}, {5010, cut(5000), failed}, {5020, begins, unproven}},
		"late reports need a long proof": {
			{20_000, reported, failed}, {20_000, reported, failed}, {21_000, begins, unproven}, {40_000, begins, unproven},
		},
	} {
		r := new(Record)
		begins(r, at(0))
		for _, s := range steps {
			if got := s.event(r, at(s.ms)); got != s.want {
				t.Errorf("%s: outcome %d at %d ms, want %d", name, got, s.ms, s.want)
			}
		}
	}
}

// addOutcomes adds an outcome for each letter, at intervals of 100 ms. F suggests an overload, and E
// is another error. O is a timeout at an endpoint that carries most others.
func addOutcomes(r *Record, from int, letters string, requested time.Duration) {
	outcomes := map[rune]model.Outcome{'s': model.Success, 'r': model.Responded, 'n': model.Neutral, 'F': model.Failure, 'E': model.Failure, 'P': model.Paused, 'O': model.Slow}
	for i, letter := range letters {
		now := at(from + 100*i)
		r.Add(now, outcomes[letter], requested)
		r.AddForRouting(now, now, outcomes[letter], probing.Failure{})
		if letter == 'O' {
			r.SetCarriesMost(now, true)
		}
		if letter == 'P' {
			r.CallThrottled(now, false)
		}
		if letter == 'O' || letter == 'F' {
			r.SuspectOverload(now)
		}
	}
}

func TestPauseStates(t *testing.T) {
	for _, c := range []struct {
		outcomes  string
		requested time.Duration
		ms        int
		want      PauseState
	}{
		{"PPPP", time.Minute, 2000, NoPause},
		{"PPPPP", time.Minute, 1999, NoPause},
		{"PPPPP", time.Minute, 2000, InPause},
		{"PPPPPnF", time.Minute, 2000, InPause},
		{"PPPPPs", time.Minute, 2000, NoPause},
		{"PPPPrP", time.Minute, 3000, NoPause},
		{"PPPPP", time.Hour, 30_400, PauseOver},
		{"PPPPP", time.Hour, 90_400, NoPause},
		{"PPPPPPPPPPPPPPPPPPPPP", 0, 2999, InPause},
		{"PPPPPPPPPPPPPPPPPPPPP", 0, 3000, PauseOver},
	} {
		r := new(Record)
		addOutcomes(r, 0, c.outcomes, c.requested)
		if got := summaryOf(r, at(c.ms)).Pause; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestOneCallTestsTheEndOfAPause(t *testing.T) {
	r := new(Record)
	addOutcomes(r, 0, "PPPPP", time.Second)
	r.Sent(at(3000))
	for ms, want := range map[int]PauseState{3000: InPause, 5000: PauseOver} {
		if got := summaryOf(r, at(ms)).Pause; got != want {
			t.Errorf("state %d at %d ms, want %d", got, ms, want)
		}
	}
}

func TestStrain(t *testing.T) {
	for _, c := range []struct {
		first, after5s string
		latency        time.Duration
		ms             int
		want           bool
	}{
		{first: "FFFFn", ms: 500},
		{first: "FFFFsF", ms: 500},
		{first: "EEEEEEEE", ms: 1000},
		{first: "PPPPPPPPPPsPPPPPPPPPP", ms: 2100},
		{first: "PPPPPPPPPPPPPPPPPPPPP", ms: 2100, want: true},
		{first: "FFFFFssss", ms: 3399, want: true},
		{first: "FFFFF", ms: 3400},
		{first: "FFFFF", after5s: "F", ms: 10_999, want: true},
		{first: "FFFFF", after5s: "F", ms: 11_000},
		{first: "O", ms: 500},
		{first: "OssssssssssO", ms: 2000, want: true},
		{first: "FFFFF", latency: time.Second, ms: 15_000, want: true},
		{first: "FFFFF", latency: time.Minute, ms: 60_400},
	} {
		r := new(Record)
		for range 20 {
			r.AddLatency(c.latency)
		}
		addOutcomes(r, 0, c.first, 0)
		addOutcomes(r, 5000, c.after5s, 0)
		if got := summaryOf(r, at(c.ms)).Strained; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestARecoveredEndpointReturnsToTheFastPath(t *testing.T) {
	r := new(Record)
	addOutcomes(r, 0, "sFFFFFFFFFFPPPPP", time.Second)
	r.Broke(at(2000), at(0), false)
	for ms := 3000; ms < 60_000; ms += 1000 {
		r.Settle(at(ms), model.Success)
		addOutcomes(r, ms, "s", 0)
	}
	if r.Troubled() {
		t.Errorf("evidence remains: %+v", r.trouble.Load())
	}
}

func summaryOf(r *Record, now time.Duration) (s Summary) {
	r.Summarize(now, &s)
	return s
}

func TestResponseSinceTheLastBreak(t *testing.T) {
	type result struct{ began, retested bool }
	broke := func(r *Record) { succeed(r, 0); r.Broke(at(10), at(0), false) }
	histories[result]{
		{"none", broke, result{}},
		{"an unproven one", func(r *Record) { broke(r); r.Settle(at(450), model.Success) }, result{true, true}},
		{"a success without any break", func(r *Record) { succeed(r, 450) }, result{began: true}},
	}.check(t, func(r *Record) (got result) {
		got.began = r.BeganWithin(100*time.Millisecond, at(500))
		_, got.retested = r.Broke(at(500), at(450), false)
		return got
	})
}

func TestSteady(t *testing.T) {
	histories[bool]{
		{"a success within 10 ms", func(r *Record) { succeed(r, 1) }, true},
		{"an older success", func(r *Record) { succeed(r, 0) }, false},
		{"a success by another clock", func(r *Record) { succeed(r, 11) }, false},
		{"a timeout", func(r *Record) { succeed(r, 1); r.Add(at(1), model.Slow, 0) }, false},
		{"other trouble", func(r *Record) { succeed(r, 1); r.SuspectOverload(at(1)) }, false},
		{"a cancellation", func(r *Record) { succeed(r, 1); r.DuplicateCancel(at(1)) }, false},
		{"a run that has yet to fade", func(r *Record) { succeed(r, 1); r.runs.longest.Store(1) }, false},
	}.check(t, func(r *Record) bool { return r.Steady(at(10)) })
}

func TestSummary(t *testing.T) {
	histories[Summary]{
		{"no evidence", nothing, Summary{}},
		{"a success", func(r *Record) { succeed(r, 0); r.AddLatency(time.Second) }, Summary{LastSuccess: at(0), Latency: time.Second}},
		{"a failure", func(r *Record) { fail(r, 0, 1) }, Summary{Failed: true}},
		{"unreached", func(r *Record) { r.Reached(at(1), false) }, Summary{Unreached: true, RecentlyUnreached: true}},
		{"unreached a minute ago", func(r *Record) { r.Reached(at(0), false) }, Summary{Unreached: true}},
		{"reached again", func(r *Record) { r.Reached(at(1), false); r.Reached(at(2), true) }, Summary{}},
		{"a failed health check", func(r *Record) { r.SetFailsCheck(true) }, Summary{FailsCheck: true}},
		{"bypassed for errors", func(r *Record) { openBreaker(r, model.Failure); r.Bypassed(at(1)) }, Summary{Unwell: true, Bypassed: inspect.CauseFailing}},
		{"bypassed for timeouts", func(r *Record) { openBreaker(r, model.Slow); r.Bypassed(at(1)) }, Summary{Unwell: true, Bypassed: inspect.CauseUnresponsive}},
	}.check(t, func(r *Record) Summary {
		s := Summary{Strained: true} // Summarize must overwrite this.
		r.Summarize(at(60_000), &s)
		if r.Clean() == (s.Failed || s.Unreached) || r.Troubled() != (s.FailsCheck || s.Unwell) {
			t.Errorf("Clean = %v and Troubled = %v contradict %+v", r.Clean(), r.Troubled(), s)
		}
		return s
	})
}

func TestIsNewLoss(t *testing.T) {
	histories[bool]{
		{"the first loss", nothing, true},
		{"another loss while it held its connection", func(r *Record) { r.IsNewLoss(at(10), at(0)) }, false},
		{"a loss before it had its connection", func(r *Record) { r.IsNewLoss(at(9), at(0)) }, true},
	}.check(t, func(r *Record) bool { return r.IsNewLoss(at(20), at(10)) })
}

func openBreaker(r *Record, o model.Outcome) {
	r.AddForRouting(at(0), at(0), o, probing.Failure{Opened: true})
}

func TestAdmitsProbe(t *testing.T) {
	admits := func(r *Record, sharedOpen bool) bool {
		admitted, _ := r.AdmitsProbe(at(2000), probing.Unrepeatable, false, &model.Advice{}, sharedOpen, func() float64 { return 0 })
		return admitted
	}
	histories[bool]{
		{"a healthy endpoint", nothing, true},
		{"a failing endpoint", func(r *Record) { openBreaker(r, model.Failure) }, false},
		{"the shared breaker has opened", func(r *Record) { admits(r, true) }, false},
		{"a sign of recovery", func(r *Record) { openBreaker(r, model.Failure); r.ExpediteProbe(at(1)) }, true},
		{"that probe was sent", func(r *Record) { openBreaker(r, model.Failure); r.ExpediteProbe(at(1)); r.Sent(at(2)) }, false},
		{"a response no longer breaks", func(r *Record) {
			succeed(r, 0)
			r.Broke(at(0), at(0), false)
			r.AddForRouting(at(0), at(0), model.Failure, probing.Failure{Opened: true, Broke: true})
			r.Settle(at(1000), model.Success)
		}, true},
	}.check(t, func(r *Record) bool { return admits(r, false) })
}

func TestTakeSharedPause(t *testing.T) {
	const s = time.Second
	histories[time.Duration]{
		{"no pause", nothing, 0},
		{"five requests", func(r *Record) { addOutcomes(r, 0, "sPPPPP", 10*s) }, 7500 * time.Millisecond},
		{"four requests", func(r *Record) { addOutcomes(r, 0, "sPPPP", 10*s) }, 0},
		{"one request before any success", func(r *Record) { addOutcomes(r, 0, "P", 10*s) }, 7 * s},
		{"the longest request", func(r *Record) { addOutcomes(r, 0, "P", 10*s); addOutcomes(r, 100, "P", s) }, 7 * s},
		{"not confirmed for 2 s", func(r *Record) { addOutcomes(r, 1001, "P", 10*s) }, 0},
		{"an old run confirms nothing", func(r *Record) { addOutcomes(r, -60_000, "P", s); addOutcomes(r, 2000, "P", 10*s) }, 0},
		{"already over", func(r *Record) { addOutcomes(r, 0, "P", s) }, 0},
		{"already taken", func(r *Record) { addOutcomes(r, 0, "P", 10*s); r.TakeSharedPause(at(2000)) }, 0},
	}.check(t, func(r *Record) time.Duration { return r.TakeSharedPause(at(3000)) })
}
