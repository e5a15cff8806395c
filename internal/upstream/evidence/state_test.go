package evidence

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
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
			summary: Summary{Unwell: true, Bypassed: model.CauseFailing},
			want:    State{Cause: model.CauseFailing, Accepts: true, Carries: true},
		},
		"fails its check": {
			summary: Summary{FailsCheck: true},
			want:    State{Cause: model.CauseHealthCheck, Use: FailsCheck, Accepts: true, Healthy: true},
		},
		"a pause comes before the check": {
			summary: Summary{FailsCheck: true, Pause: InPause},
			want:    State{Cause: model.CauseThrottling, Use: Pausing, Accepts: true},
		},
		"an open breaker comes before a pause": {
			summary: Summary{Pause: PauseOver},
			change:  func(f *Facts) { f.Breaker = model.StateOpen },
			want:    State{Cause: model.CauseFailing},
		},
		"a probe is in flight": {
			change: func(f *Facts) { f.Breaker, f.Limiter.InFlight = model.StateHalfOpen, 1 },
			want:   State{Accepts: true, Healthy: true},
		},
		"half-open between two batches": {
			change: func(f *Facts) { f.Breaker, f.FailedLately = model.StateHalfOpen, true },
			want:   State{Cause: model.CauseFailing, Accepts: true, Healthy: true, Carries: true},
		},
		"most of the last batch was shed": {
			change: func(f *Facts) { f.Limiter.Shedding = true },
			want:   State{Cause: model.CauseOverloaded, Accepts: true, Healthy: true, Carries: true},
		},
		"shared outage": {
			change: func(f *Facts) { f.SharedOpen, f.Advice.Outage.State = true, model.Unresponsive },
			want:   State{Cause: model.CauseUnresponsive},
		},
		"an override comes first": {
			summary: Summary{FailsCheck: true, Pause: InPause},
			change:  func(f *Facts) { f.Advice.Source, f.Advice.AdmitRatio = model.SourceOperator, 0 },
			want:    State{Cause: model.CauseOverride, Use: Forced},
		},
	} {
		f := Facts{Summary: c.summary, Breaker: model.StateClosed, Advice: &model.Advice{AdmitRatio: model.AdmitAll, Mode: coord.RetryAll}}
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
