package member_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestRecentlyThrottled checks that one of several endpoints gets no retries for a while after the
// cluster has throttled it, from a member with too little traffic to have a concurrency limit.
func TestRecentlyThrottled(t *testing.T) {
	for _, tc := range []struct{ siblings, busy, want bool }{{true, false, true}, {false, false, false}, {true, true, false}} {
		s := newMember(t)
		if s.busy = tc.busy; tc.siblings {
			s.samples[0].Endpoints = append(s.samples[0].Endpoints, model.Sample{Endpoint: "f", AdmitRatio: model.AdmitAll})
		}
		s.wait(5 * time.Second)
		for _, row := range []wire.VerdictRow{dim, verdict(1, inspect.RetryAll, wire.Closed)} {
			for _, x := range s.stewards {
				s.hear(x, row)
			}
		}
		s.wait(9 * time.Second)
		if a := s.advice; a.InForce() || a.Degraded() != tc.want || a.AllowsRetries() == tc.want {
			t.Errorf("%+v: after 9 s in force %v, troubled %v, retries %v", tc, a.InForce(), a.Degraded(), a.AllowsRetries())
		}
		s.wait(2 * time.Second)
		if a := s.advice; a.Degraded() || !a.AllowsRetries() {
			t.Errorf("%+v: after 11 s troubled %v, retries %v", tc, a.Degraded(), a.AllowsRetries())
		}
	}
}
