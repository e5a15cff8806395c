package client

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// TestCallRightAfterAReportAsksSoon checks that a call that arrives too early for an urgent report
// causes one as soon as that is allowed, and only one.
func TestCallRightAfterAReportAsksSoon(t *testing.T) {
	m := NewMember(0, Config{Limit: limits.Limit{Count: 10}})
	m.SetMembership(0, 4, 0, []string{"a", "b", "c"})
	m.Urgent(0)
	m.Apply(0, "a", quota.Allocation{Level: 10})
	m.Apply(0, "b", quota.Allocation{Level: 10})

	now := 10 * time.Millisecond
	m.Take(now, Request{Cost: 1, MaxWait: time.Second})
	_, wait := m.Next(now)
	if m.NeedsUrgentReport() || now+wait != minUrgentInterval/2 {
		t.Fatalf("urgent: %v, and the call is checked again after %v", m.NeedsUrgentReport(), wait)
	}
	now += wait
	m.Next(now)
	if !m.NeedsUrgentReport() {
		t.Fatal("the member does not ask")
	}
	m.Urgent(now)
	m.Apply(now, "a", quota.Allocation{Level: 10})
	if _, wait = m.Next(now); wait != quota.Tick {
		t.Errorf("after one response the call is checked again after %v, want a tick", wait)
	}
}
