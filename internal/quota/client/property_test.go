package client

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

var stewards = []string{"x", "y", "z"}

// TestNoAggregatorDecidesAlone checks that the rate lies between the levels of the other two
// aggregators.
func TestNoAggregatorDecidesAlone(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		m := NewMember(0, Config{Limit: limits.Limit{Count: 100, Per: time.Second}})
		m.SetMembership(0, 10, 0, stewards)
		a, b := rapid.Float64Range(0, 100).Draw(t, "a"), rapid.Float64Range(0, 100).Draw(t, "b")
		lie := rapid.SampledFrom([]float64{0, 5, 50, 1e9}).Draw(t, "lie")
		m.Apply(0, "x", quota.Allocation{Level: a})
		m.Apply(0, "y", quota.Allocation{Level: b})
		m.Apply(0, "z", quota.Allocation{Level: lie})
		m.Apply(0, "stranger", quota.Allocation{Level: 1e9})
		if rate, led := m.allowed(0); !led || rate < min(a, b) || rate > max(a, b) {
			t.Errorf("%v a second, led %v", rate, led)
		}
	})
}

// TestEqualShare checks that a member that reaches fewer than two aggregators uses its equal share,
// so that both sides of a partition stay within the limit.
func TestEqualShare(t *testing.T) {
	m := NewMember(0, Config{Limit: limits.Limit{Count: 100, Per: time.Second}})
	m.SetMembership(0, 4, 6, stewards)
	m.Apply(0, "x", quota.Allocation{Level: 80})
	if s := m.Explain(0); s.Level != 10 || s.By != limits.ByPart {
		t.Errorf("%v a second by %v, want 10 by its part", s.Level, s.By)
	}
	m.Apply(0, "y", quota.Allocation{Level: 70})
	if s := m.Explain(0); s.Level != 70 || s.By != limits.ByAggregators {
		t.Errorf("%v a second by %v, want 70 by stewards", s.Level, s.By)
	}
	if s := m.Explain(quota.Lease); s.Level != 10 {
		t.Errorf("%v a second when the levels have expired, want 10", s.Level)
	}
}

// TestSafe checks that a member in safe mode sends no more than two aggregators have acknowledged,
// or its equal share.
func TestSafe(t *testing.T) {
	m := NewMember(0, Config{Limit: limits.Limit{Count: 100, Per: time.Second}, Safe: true})
	m.SetMembership(0, 10, 0, stewards)
	for range 5 {
		m.Take(0, Request{Cost: 1})
	}
	r := m.Urgent(0)
	for i, by := range stewards {
		m.Apply(time.Millisecond, by, quota.Allocation{Level: 90})
		want := 10.
		if i > 0 {
			want = r.Want
		}
		if rate, _ := m.allowed(time.Millisecond); rate != want {
			t.Errorf("after %d answers it sends %v a second, want %v", i+1, rate, want)
		}
	}
}

// TestAccounting checks that a member never sends more than its rate and its bucket allow, and
// admits calls in order.
func TestAccounting(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		const rate, burst = 10, 20
		m := NewMember(0, Config{Limit: limits.Limit{Count: rate, Per: time.Second, Burst: burst}})
		now := time.Duration(0)
		var line []WaitID
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			now += time.Duration(rapid.IntRange(0, 500).Draw(t, "ms")) * time.Millisecond
			switch rapid.IntRange(0, 3).Draw(t, "what") {
			case 0, 1:
				cost := float64(rapid.IntRange(1, 10).Draw(t, "cost"))
				turn, ok := m.Take(now, Request{Cost: cost, MaxWait: time.Duration(rapid.IntRange(0, 9).Draw(t, "s")) * time.Second})
				if turn > 0 {
					line = append(line, turn)
				} else if ok && len(line) > 0 {
					t.Fatal("a call has overtaken others")
				}
			case 2:
				for {
					turn, wait := m.Next(now)
					if turn == 0 {
						if (wait == 0) != (len(line) == 0) {
							t.Fatalf("%d wait, and the next one for %v", len(line), wait)
						}
						break
					}
					if turn != line[0] {
						t.Fatalf("turn %d instead of %d", turn, line[0])
					}
					line = line[1:]
				}
			case 3:
				if len(line) > 0 {
					at := rapid.IntRange(0, len(line)-1).Draw(t, "who leaves")
					if !m.Leave(line[at]) || m.Leave(line[at]) {
						t.Fatal("it was in line once")
					}
					line = slices.Delete(line, at, at+1)
				}
			}
			if sent := m.sums.Used; sent > burst+rate*now.Seconds()+1e-6 {
				t.Fatalf("%v sent after %v", sent, now)
			}
		}
	})
}

// TestSettle checks that a call's actual cost replaces its expected cost.
func TestSettle(t *testing.T) {
	m := NewMember(0, Config{Limit: limits.Limit{Count: 100, Per: time.Second, Burst: 100}})
	m.Take(0, Request{Cost: 100})
	m.Settle(0, 100, 60)
	if _, ok := m.Take(0, Request{Cost: 40}); !ok {
		t.Error("40 that were not needed are not there")
	}
	m.Settle(0, 40, 140)
	if turn, ok := m.Take(0, Request{Cost: 1, MaxWait: 2 * time.Second}); !ok || m.Delay(0, turn) != 1010*time.Millisecond {
		t.Errorf("the debt of 100 lasts %v", m.Delay(0, turn))
	}
}

// TestHonorsItsOwnPause checks that a member whose call the provider has rejected sends nothing
// during the pause, whatever the aggregators allocate.
func TestHonorsItsOwnPause(t *testing.T) {
	m := NewMember(0, Config{Limit: limits.Limit{Count: 10, Per: time.Second}})
	m.SetMembership(0, 3, 0, stewards)
	sent := map[bool]int{}
	for now := time.Duration(0); now < 70*time.Second; now += quota.Tick {
		for _, by := range stewards {
			m.Apply(now, by, quota.Allocation{Level: 10})
		}
		for ok := true; ok; {
			if _, ok = m.Take(now, Request{Cost: 1}); ok {
				sent[now > time.Second && now < time.Minute]++
			}
		}
		switch now {
		case 0: // The real wait is less than a second, rounded up.
			m.RecordResponse(now, 1, limits.Status{Refused: true, RetryAfter: time.Second})
			if s := m.Explain(now); s.Level != 10 {
				t.Errorf("a short pause stops the member: %+v", s)
			}
		case time.Second:
			m.RecordResponse(now, 1, limits.Status{Refused: true, RetryAfter: time.Minute})
		}
	}
	if sent[true] > 2 || sent[false] < 30 { // Tokens that accrued since the last call may still be spent.
		t.Errorf("%d calls went during the pause, and %d at other times", sent[true], sent[false])
	}
}

// TestStandaloneConcurrencyLimit checks that a standalone member enforces a concurrency limit
// exactly.
func TestStandaloneConcurrencyLimit(t *testing.T) {
	m := NewMember(0, Config{Limit: limits.Limit{Count: 2}})
	m.Take(0, Request{Cost: 1})
	m.Take(0, Request{Cost: 1})
	if _, ok := m.Take(0, Request{Cost: 1}); ok {
		t.Error("a third call went")
	}
	turn, ok := m.Take(0, Request{Cost: 1, MaxWait: time.Second})
	if next, _ := m.Next(0); !ok || next != 0 {
		t.Error("a third call went")
	}
	m.Settle(0, 1, 0)
	if next, _ := m.Next(0); next != turn {
		t.Error("the free place was not taken")
	}
}

// TestCostAboveConcurrencyLimit checks that a call that needs more slots than exist is admitted
// when all are free, so that it does not block the queue.
func TestCostAboveConcurrencyLimit(t *testing.T) {
	for live := 1; live < 3; live++ {
		m, s := NewMember(0, Config{Limit: limits.Limit{Count: 10}}), quota.NewAggregator(-time.Hour)
		m.SetMembership(0, live, 0, stewards)
		m.Take(0, Request{Cost: 1})
		first, _ := m.Take(0, Request{Cost: 20, MaxWait: time.Hour})
		second, _ := m.Take(0, Request{Cost: 1, MaxWait: time.Hour})
		var went []WaitID
		for now := time.Duration(0); now < 5*time.Second; now += quota.Tick {
			s.Report(now, "a", 1, uint64(now/quota.Tick)+1, m.Urgent(now))
			a, _ := s.Allocate(now, "a")
			for _, by := range stewards {
				m.Apply(now, by, a)
			}
			switch now {
			case time.Second:
				m.Settle(now, 1, 0)
			case 3 * time.Second:
				m.Settle(now, 20, 0)
			}
			for next, _ := m.Next(now); next != 0; next, _ = m.Next(now) {
				if now < time.Second || len(went) > 0 && now < 3*time.Second {
					t.Errorf("of %d members one lets call %d go after %v", live, next, now)
				}
				went = append(went, next)
			}
		}
		if !slices.Equal(went, []WaitID{first, second}) {
			t.Errorf("of %d members one lets the calls %v go", live, went)
		}
	}
}

// TestIdleMember checks that an idle member reports that twice, and then stops reporting.
func TestIdleMember(t *testing.T) {
	m := NewMember(0, Config{Limit: limits.Limit{Count: 100, Per: time.Second}})
	m.SetMembership(0, 10, 0, stewards)
	m.Take(0, Request{Cost: 1})
	var next []int
	for now := time.Duration(0); now < 10*time.Second; now += quota.Tick {
		for _, by := range stewards {
			m.Apply(now, by, quota.Allocation{Level: 50})
		}
		if r, ok := m.Tick(now); ok {
			next = append(next, r.Next)
		}
	}
	m.Settle(10*time.Second, 1, 5) // Its call ends only now, and its cost must be reported to the aggregators.
	if r, ok := m.Tick(10 * time.Second); !ok || r.Lately != 4 || r.Next != 0 {
		t.Errorf("a late answer is reported as %+v, %v", r, ok)
	}
	if r, ok := m.Tick(10*time.Second + quota.Tick); ok {
		t.Errorf("it is reported again: %+v", r)
	}
	if !slices.Equal(next[len(next)-2:], []int{0, 0}) || slices.Contains(next[:len(next)-2], 0) || len(next) > 6 {
		t.Errorf("the ticks until the next reports: %v", next)
	}
}
