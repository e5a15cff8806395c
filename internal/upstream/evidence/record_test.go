package evidence

import (
	"testing"
	"time"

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
		"a break cancels one success":   {{10, cut(0), failed}, {20, begins, unproven}, {30, begins, ok}},
		"one reload is one failure":     {{10, cut(0), failed}, {20, begins, unproven}, {900, cut(5), neutral}},
		"so is a second reload":         {{10, cut(0), failed}, {500, cut(20), failed}, {501, cut(30), neutral}},
		"breaks between responses":      {{10, cut(0), failed}, {500, cut(20), failed}, {501, begins, unproven}, {502, cut(30), failed}},
		"a lasting response is a proof": {{10, cut(0), failed}, {10, cut(0), neutral}, {20, begins, unproven}, {1020, begins, ok}},
		"an outage explains a break":    {{10, cut(0), failed}, {20, ends(failed), failed}, {30, begins, ok}},
		"an old stream is cut":          {{3600_000, cut(0), neutral}, {3600_001, begins, ok}},
		"an old stream stalls":          {{3600_000, broke(at(0), true), failed}},
		"a report without a success":    {{60_000, reported, failed}, {60_001, begins, ok}},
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
			r.CallThrottled(now)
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
