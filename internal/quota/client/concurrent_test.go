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

// TestMemberReportsASlotThatItGivesBack lowers the level of a member that has calls for its slot.
func TestMemberReportsASlotThatItGivesBack(t *testing.T) {
	m := NewMember(0, Config{Limit: limits.Limit{Count: 4}})
	m.SetMembership(0, 4, 0, []string{"a", "b", "c"})
	m.Take(0, Request{Cost: 1})
	m.Take(0, Request{Cost: 1, MaxWait: 3 * time.Second})
	if r := m.Urgent(0); !r.Yields || r.Used != 1 || r.Urgency != 0 {
		t.Fatalf("the first report is %+v", r)
	}
	now := 2500 * time.Millisecond
	m.Apply(now, "a", quota.Allocation{})
	m.Apply(now, "b", quota.Allocation{})
	m.Return(now, 1)
	if id, _ := m.Next(now); id != 0 || !m.NeedsUrgentReport() {
		t.Fatalf("call %d is admitted; urgent: %v", id, m.NeedsUrgentReport())
	}
	if r := m.Urgent(now); r.Used != 0 || r.Urgency != 1500*time.Millisecond {
		t.Errorf("the second report is %+v", r)
	}
	if m.Next(now); m.NeedsUrgentReport() {
		t.Error("the member reports the slot twice")
	}
}

func TestOnlyAResumedCallPassesThoseThatCanWaitLonger(t *testing.T) {
	m := NewMember(0, Config{Limit: limits.Limit{Count: 1}})
	m.Take(0, Request{Cost: 1})
	m.Take(0, Request{Cost: 1, MaxWait: 2 * time.Second})
	m.Take(0, Request{Cost: 1, MaxWait: 9 * time.Second})
	m.Take(0, Request{Cost: 1, MaxWait: 5 * time.Second, Resumes: true})
	m.Take(0, Request{Cost: 1, MaxWait: time.Second})
	leaves, _ := m.Take(0, Request{Cost: 1, MaxWait: time.Second, Resumes: true})
	if !m.Leave(leaves) {
		t.Error("the resumed call is not found")
	}
	for _, want := range []WaitID{1, 3, 2, 4} {
		m.Return(0, 1)
		if id, _ := m.Next(0); id != want {
			t.Errorf("call %d is admitted, want %d", id, want)
		}
	}
}
