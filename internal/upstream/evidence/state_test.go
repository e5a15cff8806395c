package evidence

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestAssess(t *testing.T) {
	for name, c := range map[string]struct {
		summary Summary
		change  func(*Facts)
		want    State
	}{
		"no evidence": {want: State{Accepts: true, Healthy: true, Carries: true}},
		"strained":    {summary: Summary{Strained: true}, want: State{Accepts: true, Healthy: true}},
		"bypassed": {
			summary: Summary{Unwell: true, Bypassed: inspect.CauseFailing},
			want:    State{Cause: inspect.CauseFailing, Accepts: true, Carries: true},
		},
		"fails its check": {
			summary: Summary{FailsCheck: true},
			want:    State{Cause: inspect.CauseHealthCheck, Use: FailsCheck, Accepts: true, Healthy: true},
		},
		"a pause comes before the check": {
			summary: Summary{FailsCheck: true, Pause: InPause},
			want:    State{Cause: inspect.CauseThrottling, Use: Pausing, Accepts: true},
		},
		"an open breaker comes before a pause": {
			summary: Summary{Pause: PauseOver},
			change:  func(f *Facts) { f.Breaker = model.StateOpen },
			want:    State{Cause: inspect.CauseFailing},
		},
		"a probe is in flight": {
			change: func(f *Facts) { f.Breaker, f.Limiter.InFlight = model.StateHalfOpen, 1 },
			want:   State{Accepts: true, Healthy: true},
		},
		"half-open between two batches": {
			change: func(f *Facts) { f.Breaker, f.FailedLately = model.StateHalfOpen, true },
			want:   State{Cause: inspect.CauseFailing, Accepts: true, Healthy: true, Carries: true},
		},
		"most of the last batch was shed": {
			change: func(f *Facts) { f.Limiter.Shedding = true },
			want:   State{Cause: inspect.CauseOverloaded, Accepts: true, Healthy: true, Carries: true},
		},
		"shared outage": {
			change: func(f *Facts) { f.SharedOpen, f.Advice.Outage.State = true, model.Unresponsive },
			want:   State{Cause: inspect.CauseUnresponsive},
		},
		"an override comes first": {
			summary: Summary{FailsCheck: true, Pause: InPause},
			change:  func(f *Facts) { f.Advice.Source, f.Advice.AdmitRatio = inspect.SourceOperator, 0 },
			want:    State{Cause: inspect.CauseOverride, Use: Forced},
		},
	} {
		f := Facts{Summary: c.summary, Breaker: model.StateClosed, Advice: &model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryAll}}
		f.Limiter.AdmitRatio = 1
		if c.change != nil {
			c.change(&f)
		}
		got := Assess(&f)
		got.Restriction = model.Restriction{}
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func healthyFacts() *Facts {
	f := &Facts{Breaker: model.StateClosed, Advice: &model.Advice{AdmitRatio: model.AdmitAll, Source: inspect.SourceCluster}}
	f.Limiter.AdmitRatio = 1
	return f
}

// TestCause follows the numbered rules of cause.
func TestCause(t *testing.T) {
	throttled := func(failures, silent uint64) func(*Facts) {
		return func(f *Facts) {
			f.Advice.AdmitRatio = model.AdmitAll / 2
			f.Advice.Evidence = inspect.Evidence{Outcomes: 100, Failures: failures, TimedOut: silent}
		}
	}
	for _, tc := range []struct {
		name   string
		change func(*Facts)
		want   inspect.Cause
	}{
		{"1: an operator who only stops retries", func(f *Facts) { f.Advice.Source, f.Advice.Mode = inspect.SourceOperator, inspect.RetryNone }, ""},
		{"2: the shared breaker", func(f *Facts) {
			f.SharedOpen, f.Advice.Outage.State, f.Limiter.Unresponsive = true, model.Failing, true
		}, inspect.CauseFailing},
		{"2: it does not apply to this process", func(f *Facts) { f.Advice.Outage.State = model.Failing }, ""},
		{"3: missing responses", func(f *Facts) { f.Limiter.MissingResponses, f.Limiter.Limit = true, 1 }, inspect.CauseUnresponsive},
		{"3: they have stopped retries", func(f *Facts) { f.Limiter.Unresponsive, f.Limiter.SpikeAdmitRatio = true, 0.5 }, inspect.CauseUnresponsive},
		{"3: they restrict nothing", func(f *Facts) { f.Limiter.MissingResponses = true }, ""},
		{"3: a limit alone", func(f *Facts) { f.Limiter.Limit = 1 }, ""},
		{"4: a spike", func(f *Facts) { f.Limiter.SpikeAdmitRatio, f.Ejected = 0.5, true }, inspect.CauseTrafficSpike},
		{"5: half of the failures are timeouts", throttled(100, 50), inspect.CauseUnresponsive},
		{"5: most are errors", throttled(100, 49), inspect.CauseFailing},
		{"5: the verdict is only advice", func(f *Facts) { throttled(100, 0)(f); f.Advice.Advisory = true }, ""},
		{"5: ejected for hangs", func(f *Facts) { f.Ejected, f.Fault = true, inspect.FaultHangs }, inspect.CauseUnresponsive},
		{"5: ejected for latency", func(f *Facts) { f.Ejected, f.Fault = true, inspect.FaultSlow }, inspect.CauseSlow},
		{"5: ejected for errors", func(f *Facts) { f.Ejected = true }, inspect.CauseFailing},
		{"5: hangs without an ejection", func(f *Facts) { f.Fault = inspect.FaultHangs }, ""},
		{"5: slow without an ejection", func(f *Facts) { f.Fault = inspect.FaultSlow }, ""},
		{"6: the cluster sheds load", throttled(50, 50), inspect.CauseOverloaded},
		{"6: the limit sheds load", func(f *Facts) { f.Limiter.AdmitRatio, f.Streak = 0.5, inspect.CauseFailing }, inspect.CauseOverloaded},
		{"7: a streak of timeouts", func(f *Facts) { f.Streak, f.Breaker = inspect.CauseUnresponsive, model.StateOpen }, inspect.CauseUnresponsive},
		{"8: the end of a pause is untested", func(f *Facts) { f.Pause = PauseOver }, inspect.CauseThrottling},
		{"9: a health check", func(f *Facts) { f.FailsCheck, f.Advice.Mode = true, inspect.RetryNone }, inspect.CauseHealthCheck},
		{"10: the cluster stops retries", func(f *Facts) { f.Advice.Mode = inspect.RetryNone }, inspect.CauseOverloaded},
		{"10: it only advises that", func(f *Facts) { f.Advice.Mode, f.Advice.Advisory = inspect.RetryNone, true }, ""},
		{"10: it only limits them", func(f *Facts) { f.Advice.Mode = inspect.RetryRatio }, ""},
		{"11: a failure with a closed breaker", func(f *Facts) { f.FailedLately = true }, ""},
		{"11: an operator overrides shedding", func(f *Facts) { f.Limiter.Shedding, f.Advice.Frozen = true, true }, ""},
	} {
		f := healthyFacts()
		tc.change(f)
		if got := Assess(f).Cause; got != tc.want {
			t.Errorf("%s: Cause = %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestTakesTheCallsOfOthers(t *testing.T) {
	for _, tc := range []struct {
		name             string
		change           func(*Facts)
		healthy, carries bool
	}{
		{"calls are in flight", func(f *Facts) { f.Limiter.InFlight = 5 }, true, true},
		{"recently unreached", func(f *Facts) { f.RecentlyUnreached = true }, false, true},
		{"frozen while closed", func(f *Facts) { f.Advice.Frozen, f.Advice.Outage.State = true, model.Failing }, true, true},
		{"frozen while half-open", func(f *Facts) { f.Advice.Frozen, f.Breaker = true, model.StateHalfOpen }, false, false},
		{"the cluster stops retries", func(f *Facts) { f.Advice.Mode = inspect.RetryNone }, false, false},
		{"a verdict replaces the open breaker", func(f *Facts) { f.Advice.Mode, f.Breaker = inspect.RetryRatio, model.StateOpen }, true, true},
	} {
		f := healthyFacts()
		tc.change(f)
		if s := Assess(f); s.Healthy != tc.healthy || s.Carries != tc.carries {
			t.Errorf("%s: Healthy = %v and Carries = %v, want %v and %v", tc.name, s.Healthy, s.Carries, tc.healthy, tc.carries)
		}
	}
}
