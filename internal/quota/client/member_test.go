package client_test

import (
	"math"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

const forever = time.Hour

// TestStandalone checks that a standalone member has the whole limit, like a plain token bucket.
func TestStandalone(t *testing.T) {
	m := client.NewMember(0, client.Config{Limit: limits.Limit{Count: 10, Per: time.Second}})
	for i := range 10 {
		if _, ok := m.Take(0, client.Request{Cost: 1}); !ok {
			t.Fatalf("call %d of a burst of 10 was turned away", i+1)
		}
	}
	if _, ok := m.Take(0, client.Request{Cost: 1}); ok {
		t.Fatal("an 11th call went at once")
	}
	turn, ok := m.Take(0, client.Request{Cost: 1, MaxWait: forever})
	if !ok || turn == 0 {
		t.Fatalf("the call got turn %d, %v; want a place in line", turn, ok)
	}
	if next, wait := m.Next(0); next != 0 || wait != 100*time.Millisecond {
		t.Fatalf("turn %d after %v, want none for 100ms", next, wait)
	}
	if next, _ := m.Next(100 * time.Millisecond); next != turn {
		t.Fatalf("turn %d after 100ms, want %d", next, turn)
	}
	if _, ok := m.Take(time.Hour, client.Request{Cost: 1}); !ok {
		t.Fatal("a call after a rest was turned away")
	}
}

var tenASecond = client.Config{Limit: limits.Limit{Count: 10, Per: time.Second}}

// TestStandaloneHonorsRejections checks that a member loses its saved tokens once the provider
// rejects its calls.
func TestStandaloneHonorsRejections(t *testing.T) {
	m := client.NewMember(0, tenASecond)
	m.Take(0, client.Request{Cost: 1})
	m.RecordResponse(0, 1, limits.Status{Refused: true, RetryAfter: 7 * time.Second})
	if _, ok := m.Take(0, client.Request{Cost: 1, MaxWait: 6 * time.Second}); ok {
		t.Error("a call waits that cannot go in time")
	}
	turn, ok := m.Take(0, client.Request{Cost: 1, MaxWait: 10 * time.Second})
	if !ok || turn == 0 {
		t.Fatalf("a call that could go in time got turn %v, %v", turn, ok)
	}
	for now := time.Duration(0); now < 9*time.Second; now += quota.Tick {
		if next, _ := m.Next(now); next != 0 {
			if now < 7*time.Second || now > 8*time.Second {
				t.Errorf("it went after %v", now)
			}
			return
		}
	}
	t.Error("it did not go after the pause")
}

// TestRefusedLeavesNoDebt checks that rejected calls do not count against the quota.
func TestRefusedLeavesNoDebt(t *testing.T) {
	m := client.NewMember(0, client.Config{Limit: limits.Limit{Count: 600, Per: time.Minute, Burst: 20}})
	for range 6 {
		m.Take(0, client.Request{Cost: 1})
		m.RecordResponse(0, 1, limits.Status{})
	}
	m.Take(10*time.Second, client.Request{Cost: 500})
	m.RecordResponse(10*time.Second, 500, limits.Status{Refused: true})
	if _, ok := m.Take(11*time.Second, client.Request{Cost: 1}); !ok {
		t.Error("the next call waits until the vendor has got what it has refused")
	}
}

// TestPlausibleRetryAfter checks that a provider may block calls until the end of its day or month.
// A wait that exceeds the limit's period may be a mistake or mean "never", and blocks calls for
// only a few minutes.
func TestPlausibleRetryAfter(t *testing.T) {
	const start, day = time.Hour, 24 * time.Hour
	for _, tc := range []struct{ per, says, want time.Duration }{
		{time.Hour, time.Hour, time.Hour}, {day, 9 * time.Hour, 9 * time.Hour}, {30 * day, 31 * day, 31 * day},
		{0, 9 * time.Hour, 5 * time.Minute}, {365 * day, 365 * day, 5 * time.Minute}, {0, math.MaxInt64, 5 * time.Minute},
	} {
		m := client.NewMember(0, tenASecond)
		m.Take(start, client.Request{Cost: 1})
		m.RecordResponse(start, 1, limits.Status{Refused: true, RetryAfter: tc.says, Per: tc.per})
		if _, ok := m.Take(start+tc.want-time.Second, client.Request{Cost: 1}); ok {
			t.Errorf("told to wait for %v, a call goes before %v are over", tc.says, tc.want)
		}
		if _, ok := m.Take(start+tc.want, client.Request{Cost: 1, MaxWait: 5 * time.Second}); !ok {
			t.Errorf("told to wait for %v, none goes after %v", tc.says, tc.want)
		}
	}
}

// TestNaNIsIgnored checks that NaN does not enter the member's state, where it would disable the
// limit.
func TestNaNIsIgnored(t *testing.T) {
	for _, s := range []limits.Status{{Left: math.NaN(), Limit: 10}, {Left: 5, Limit: math.NaN()}} {
		s.HasLeft = true
		m := client.NewMember(0, tenASecond)
		m.RecordResponse(0, 1, s)
		m.Take(time.Minute, client.Request{Cost: 10})
		if _, ok := m.Take(time.Minute, client.Request{Cost: 1}); ok {
			t.Errorf("after %+v an 11th call goes", s)
		}
	}
}

// TestReportsWhatIsUsed covers shadow mode, in which a call can end and cost less than expected
// before it is admitted.
func TestReportsWhatIsUsed(t *testing.T) {
	m := client.NewMember(0, tenASecond)
	m.Take(0, client.Request{Cost: 100, MaxWait: forever})
	m.Take(0, client.Request{Cost: 10, MaxWait: forever})
	m.Settle(0, 10, 1)
	if r := m.Urgent(0); r.Used < 0 {
		t.Errorf("%v is used, and a report with that cannot be sent", r.Used)
	}
}

// TestStandaloneLearns checks that every call is admitted until the provider reports the limit. The
// reported remainder may then be sent at once.
func TestStandaloneLearns(t *testing.T) {
	m := client.NewMember(0, client.Config{})
	for range 1000 {
		if _, ok := m.Take(0, client.Request{Cost: 1}); !ok {
			t.Fatal("there is no limit yet")
		}
	}
	m.RecordResponse(time.Second, 1, limits.Status{HasLeft: true, Left: 40, Limit: 5000, Per: time.Hour, Reset: 1800 * time.Second})
	went := 0
	for {
		if _, ok := m.Take(time.Second, client.Request{Cost: 1}); !ok {
			break
		}
		went++
	}
	if went > 40 {
		t.Errorf("%d calls went, and 40 were left", went)
	}
	m.RecordResponse(time.Second, 1, limits.Status{HasLeft: true, Left: 0, Limit: 5000, Per: time.Hour, Reset: 1800 * time.Second})
	if s := m.Explain(time.Second); s.Paused != 0 || s.Limit.Per != time.Hour {
		t.Errorf("what headers say with an accepted call stops others: %+v", s)
	}
}

// TestLearnsWindow covers a window near its end, which seems shorter than it is.
func TestLearnsWindow(t *testing.T) {
	m := client.NewMember(0, client.Config{})
	for _, tc := range []struct {
		left, reset float64
		want        time.Duration
	}{{4000, 10, time.Minute}, {4990, 3599, time.Hour}, {100, 58.8, time.Hour}, {3, 1, time.Hour}} {
		m.RecordResponse(0, 1, limits.Status{HasLeft: true, Left: tc.left, Limit: 5000, Reset: time.Duration(tc.reset * float64(time.Second))})
		if s := m.Explain(0); s.Limit.Per != tc.want {
			t.Errorf("with %v left for %v s the limit is for %v, want %v", tc.left, tc.reset, s.Limit.Per, tc.want)
		}
	}
}

// TestLearnsLongWindow checks that the window length is derived from the longest reported reset
// time.
func TestLearnsLongWindow(t *testing.T) {
	m := client.NewMember(0, client.Config{})
	for _, tc := range []struct {
		now, left, reset float64
		want             time.Duration
	}{{0, 100, 50, time.Minute}, {49, 10, 1, time.Minute}, {51, 899, 899, 15 * time.Minute}, {900, 500, 50, 15 * time.Minute}} {
		now := time.Duration(tc.now) * time.Second
		m.RecordResponse(now, 1, limits.Status{HasLeft: true, Left: tc.left, Limit: 900, Reset: time.Duration(tc.reset) * time.Second})
		if got := m.Explain(now).Limit.Per; got != tc.want {
			t.Errorf("after %v s the limit is for %v, want %v", tc.now, got, tc.want)
		}
	}
}

// TestLearnsBucket covers servers that round the values of their token bucket.
func TestLearnsBucket(t *testing.T) {
	for _, s := range []limits.Status{
		{Limit: 5000, Left: 4999, Reset: 12 * time.Millisecond},
		{Limit: 160000, Left: 159976, Reset: 9 * time.Millisecond},
		{Limit: 50, Left: 49, Reset: 2 * time.Second},
		{Limit: 600000, Left: 0, Reset: time.Minute},
	} {
		s.HasLeft, s.Fills = true, true
		m := client.NewMember(0, client.Config{})
		m.RecordResponse(0, 1, s)
		if got := m.Explain(0).Limit; got.Count != s.Limit || got.Per != time.Minute {
			t.Errorf("%+v: learned %+v", s, got)
		}
	}
}

// TestPauses checks the probes of a provider that rejects all calls without a Retry-After: they
// come soon, then later, and then after a minute without calls. Earlier events make no difference.
func TestPauses(t *testing.T) {
	m := client.NewMember(0, client.Config{Limit: limits.Limit{Count: 6000, Per: time.Minute}})
	for _, begin := range []time.Duration{time.Hour, 2 * time.Hour} {
		var tries []time.Duration
		for now := begin; now < begin+2*time.Minute; now += 50 * time.Millisecond {
			if _, ok := m.Take(now, client.Request{Cost: 1}); ok {
				tries = append(tries, now-begin)
				m.RecordResponse(now, 1, limits.Status{Refused: true})
			}
		}
		quiet := time.Duration(0)
		for i := range tries[1:] {
			quiet = max(quiet, tries[i+1]-tries[i])
		}
		if tries[1] > time.Second || quiet < time.Minute || len(tries) > 20 {
			t.Errorf("from %v on calls try after %v", begin, tries)
		}
		m.Take(begin+10*time.Minute, client.Request{Cost: 1})
		m.RecordResponse(begin+10*time.Minute, 1, limits.Status{})
	}
}

// TestRejectionsDoNotMakeHeadersStale checks that headers are not considered stale because the
// remainder stays the same while calls are rejected.
func TestRejectionsDoNotMakeHeadersStale(t *testing.T) {
	m := client.NewMember(0, client.Config{})
	s := limits.Status{HasLeft: true, Limit: 600, Per: time.Minute}
	m.RecordResponse(0, 1, s)
	s.Refused = true
	for range 50 {
		m.RecordResponse(time.Second, 1, s)
	}
	if got := m.Explain(time.Second).Limit; got.Count != 600 {
		t.Errorf("the limit is %+v", got)
	}
}
