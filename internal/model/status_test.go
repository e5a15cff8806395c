package model

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

func TestRestriction(t *testing.T) {
	closed, open := LocalState{Breaker: StateClosed, AdmitRatio: 1}, LocalState{Breaker: StateOpen, AdmitRatio: 1}
	throttling := Advice{AdmitRatio: 0, Mode: coord.RetryNone, Source: SourceCluster}
	for name, tt := range map[string]struct {
		advice Advice
		local  LocalState
		want   Restriction
	}{
		"healthy":                   {Advice{AdmitRatio: AdmitAll}, closed, Restriction{State: StateClosed, AdmitRatio: 1}},
		"the local breaker is open": {Advice{AdmitRatio: AdmitAll}, open, Restriction{State: StateOpen, Retries: coord.RetryNone}},
		"a verdict that the process does not follow": {
			Advice{AdmitRatio: ProbeRatio, Advisory: true, Source: SourceCluster}, LocalState{Breaker: StateClosed, AdmitRatio: 0.5, Unresponsive: true},
			Restriction{State: StateThrottled, AdmitRatio: 0.5, Retries: coord.RetryNone},
		},
		"the shared breaker comes before the local one": {
			Advice{AdmitRatio: ProbeRatio, Advisory: true, Source: SourceCluster, Outage: Outage{State: Unresponsive}}, LocalState{Breaker: StateOpen, AdmitRatio: 1, InOutage: true},
			Restriction{State: StateOpen, Shared: true, DecidedBy: SourceCluster, Retries: coord.RetryNone, RetriesDecidedBy: SourceCluster},
		},
		"admission control has just ended": {
			Advice{AdmitRatio: AdmitAll, RecentlyThrottled: &throttling}, closed,
			Restriction{State: StateClosed, AdmitRatio: 1, DecidedBy: SourceCluster, Retries: coord.RetryNone, RetriesDecidedBy: SourceCluster},
		},
		"an operator has turned retries off while the local breaker is open": {
			Advice{AdmitRatio: AdmitAll, RetriesOff: &Override{}}, open,
			Restriction{State: StateOpen, Retries: coord.RetryNone, RetriesDecidedBy: SourceOperator},
		},
	} {
		if got := tt.advice.Restriction(tt.local); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestSummary(t *testing.T) {
	eu, us := EndpointStatus{Name: "eu", Serving: true}, EndpointStatus{Name: "us", Serving: true, Spare: true}
	with := func(e EndpointStatus, c Cause) EndpointStatus { e.Cause = c; return e }
	list := func(all ...EndpointStatus) []EndpointStatus { return all }
	for _, tt := range []struct {
		calls      CallCounts
		failed     FailedAttempts
		endpoints  []EndpointStatus
		want       string
		failedOver bool
	}{
		{CallCounts{}, FailedAttempts{}, list(eu), "no call has completed recently", false},
		{CallCounts{Succeeded: 5, Failed: 2}, FailedAttempts{Other: 2}, list(eu), "2 of 7 calls fail", false},
		{CallCounts{Succeeded: 20, Failed: 5}, FailedAttempts{TimedOut: 5}, list(eu), "payments is slow; some calls fail", false},
		{CallCounts{Failed: 5, Rejected: 5}, FailedAttempts{}, list(eu), "calls fail", false},
		{CallCounts{}, FailedAttempts{Other: 9}, list(with(eu, CauseFailing)), "payments is failing; calls are delayed", false},
		{CallCounts{Succeeded: 20}, FailedAttempts{}, list(with(eu, CauseOverloaded), us), "eu is overloaded; excess calls go to us and succeed", true},
		{CallCounts{Succeeded: 20}, FailedAttempts{}, list(eu, with(us, CauseFailing)), "us is failing; calls go to eu and succeed", false},
		{CallCounts{Failed: 20}, FailedAttempts{}, list(with(eu, CauseOverloaded), with(us, CauseUnresponsive)), "payments is unresponsive; calls fail", false},
	} {
		s := ServiceStatus{Service: "payments", Calls: tt.calls, Endpoints: tt.endpoints}
		if s.Conclude(tt.failed); s.Summary != tt.want || s.FailedOver != tt.failedOver {
			t.Errorf("got %+v, want %q", s, tt.want)
		}
	}
}
