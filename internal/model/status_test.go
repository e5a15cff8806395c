package model

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestRestriction(t *testing.T) {
	closed, open := LocalState{Breaker: StateClosed, AdmitRatio: 1}, LocalState{Breaker: StateOpen, AdmitRatio: 1}
	throttling := Advice{AdmitRatio: 0, Mode: inspect.RetryNone, Source: inspect.SourceCluster}
	for name, tt := range map[string]struct {
		advice Advice
		local  LocalState
		want   Restriction
	}{
		"healthy":                   {Advice{AdmitRatio: AdmitAll}, closed, Restriction{State: StateClosed, AdmitRatio: 1}},
		"the local breaker is open": {Advice{AdmitRatio: AdmitAll}, open, Restriction{State: StateOpen, Retries: inspect.RetryNone}},
		"a verdict that the process does not follow": {
			Advice{AdmitRatio: ProbeRatio, Advisory: true, Source: inspect.SourceCluster}, LocalState{Breaker: StateClosed, AdmitRatio: 0.5, Unresponsive: true},
			Restriction{State: StateThrottled, AdmitRatio: 0.5, Retries: inspect.RetryNone},
		},
		"the shared breaker comes before the local one": {
			Advice{AdmitRatio: ProbeRatio, Advisory: true, Source: inspect.SourceCluster, Outage: Outage{State: Unresponsive}}, LocalState{Breaker: StateOpen, AdmitRatio: 1, InOutage: true},
			Restriction{State: StateOpen, Shared: true, Source: inspect.SourceCluster, Retries: inspect.RetryNone, RetriesSource: inspect.SourceCluster},
		},
		"admission control has just ended": {
			Advice{AdmitRatio: AdmitAll, RecentlyThrottled: &throttling}, closed,
			Restriction{State: StateClosed, AdmitRatio: 1, Source: inspect.SourceCluster, Retries: inspect.RetryNone, RetriesSource: inspect.SourceCluster},
		},
		"an operator has turned retries off while the local breaker is open": {
			Advice{AdmitRatio: AdmitAll, RetriesOff: &inspect.Override{}}, open,
			Restriction{State: StateOpen, Retries: inspect.RetryNone, RetriesSource: inspect.SourceOperator},
		},
	} {
		if got := tt.advice.Restriction(tt.local); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestSummary(t *testing.T) {
	eu, us := inspect.Endpoint{Name: "eu", Serving: true}, inspect.Endpoint{Name: "us", Serving: true, Spare: true}
	with := func(e inspect.Endpoint, c inspect.Cause) inspect.Endpoint { e.Cause = c; return e }
	list := func(all ...inspect.Endpoint) []inspect.Endpoint { return all }
	for _, tt := range []struct {
		calls      inspect.CallCounts
		failed     FailedAttempts
		endpoints  []inspect.Endpoint
		want       string
		failedOver bool
	}{
		{inspect.CallCounts{}, FailedAttempts{}, list(eu), "no call has completed recently", false},
		{inspect.CallCounts{Succeeded: 5, Failed: 2}, FailedAttempts{Other: 2}, list(eu), "2 of 7 calls fail", false},
		{inspect.CallCounts{Succeeded: 20, Failed: 5}, FailedAttempts{TimedOut: 5}, list(eu), "payments is slow; some calls fail", false},
		{inspect.CallCounts{Failed: 5, Rejected: 5}, FailedAttempts{}, list(eu), "calls fail", false},
		{inspect.CallCounts{}, FailedAttempts{Other: 9}, list(with(eu, inspect.CauseFailing)), "payments is failing; calls are delayed", false},
		{inspect.CallCounts{Succeeded: 20}, FailedAttempts{}, list(with(eu, inspect.CauseOverloaded), us), "eu is overloaded; excess calls go to us and succeed", true},
		{inspect.CallCounts{Succeeded: 20}, FailedAttempts{}, list(eu, with(us, inspect.CauseFailing)), "us is failing; calls go to eu and succeed", false},
		{inspect.CallCounts{Failed: 20}, FailedAttempts{}, list(with(eu, inspect.CauseOverloaded), with(us, inspect.CauseUnresponsive)), "payments is unresponsive; calls fail", false},
	} {
		s := inspect.Service{Service: "payments", Calls: tt.calls, Endpoints: tt.endpoints}
		if Conclude(&s, tt.failed); s.Summary != tt.want || s.FailedOver != tt.failedOver {
			t.Errorf("got %+v, want %q", s, tt.want)
		}
	}
}
