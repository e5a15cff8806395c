package client_test

import (
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

var (
	aggregators = []string{"a", "b", "c"}
	hourly      = limits.Limit{Count: 36000, Per: time.Hour} // 10 per second
)

// takeAll returns how many of 1,000 simultaneous calls are admitted or queued.
func takeAll(m *client.Member, now, maxWait time.Duration) (n int) {
	for range 1000 {
		if _, ok := m.Take(now, client.Request{Cost: 1, MaxWait: maxWait}); ok {
			n++
		}
	}
	return n
}

// TestSavings checks how many calls a member admits at once after an idle period.
func TestSavings(t *testing.T) {
	smallBurst := limits.Limit{Count: 36000, Per: time.Hour, Burst: 8}
	for _, tc := range []struct {
		name   string
		config client.Config
		live   int
		idle   time.Duration
		want   int
	}{
		{"a new standalone member has one second", client.Config{Limit: hourly}, 1, 0, 10},
		{"it saves before its first call", client.Config{Limit: hourly}, 1, time.Minute, 610},
		{"a new member has its share of one second", client.Config{Limit: hourly}, 2, 0, 5},
		{"it saves at its equal share", client.Config{Limit: hourly}, 2, 10 * time.Second, 55},
		{"it saves its share of a fiftieth", client.Config{Limit: hourly}, 10, time.Hour, 72},
		{"a small burst is divided", client.Config{Limit: smallBurst}, 2, time.Hour, 4},
		{"safe mode saves one second", client.Config{Limit: hourly, Safe: true}, 2, time.Hour, 5},
	} {
		m := client.NewMember(0, tc.config)
		if tc.live > 1 {
			m.SetMembership(0, tc.live, 0, aggregators)
		}
		if got := takeAll(m, tc.idle, 0); got != tc.want {
			t.Errorf("%s: %d calls are admitted, want %d", tc.name, got, tc.want)
		}
	}
}

// TestIdleMemberSavesAtItsEqualShare checks that the level of a member's last call applies only
// until it expires.
func TestIdleMemberSavesAtItsEqualShare(t *testing.T) {
	const idle = quota.Lease + 20*time.Second
	for level, want := range map[float64]int{0: 100, 30: 254} {
		m := client.NewMember(0, client.Config{Limit: hourly})
		m.SetMembership(0, 2, 0, aggregators)
		for _, by := range aggregators {
			m.Apply(0, by, quota.Allocation{Level: level})
		}
		m.Take(0, client.Request{Cost: 1})
		for now := time.Duration(0); now < idle; now += quota.Tick {
			m.Tick(now)
		}
		if got := takeAll(m, idle, 0); got != want {
			t.Errorf("after the level %v, %d calls are admitted, want %d", level, got, want)
		}
	}
}

// reportUntil has a member call and report in each tick up to end. The given aggregators respond
// with a low level.
func reportUntil(m *client.Member, end time.Duration, responding []string) {
	for now := time.Duration(0); now <= end; now += quota.Tick {
		m.Take(now, client.Request{Cost: 1})
		m.Urgent(now)
		for _, by := range responding {
			m.Apply(now, by, quota.Allocation{Level: 0.5})
		}
	}
}

// TestCallsWaitForAnAllocation has one of ten members make calls that can wait for a second. Its
// equal share admits one of them, and the highest possible level 30.
func TestCallsWaitForAnAllocation(t *testing.T) {
	for _, tc := range []struct {
		name       string
		after      time.Duration
		responding []string
		want       int
	}{
		{"the request is in flight", 0, nil, 30},
		{"new aggregators take their time", 3 * quota.Tick, []string{"a"}, 30},
		{"the aggregators allocate little", 0, aggregators, 1},
		{"the aggregators do not respond", 2 * time.Second, nil, 1},
	} {
		m := client.NewMember(0, client.Config{Limit: hourly})
		m.SetMembership(0, 10, 0, aggregators)
		reportUntil(m, tc.after, tc.responding)
		if got := takeAll(m, tc.after, time.Second); got != tc.want {
			t.Errorf("%s: %d calls may wait, want %d", tc.name, got, tc.want)
		}
	}
}

// TestOnlyUnresponsiveAggregatorsAreBlamed checks the reason that errors give for a member's share.
func TestOnlyUnresponsiveAggregatorsAreBlamed(t *testing.T) {
	const (
		pending   = "until its next allocation"
		allocated = "allocated by the aggregators"
		long      = 10 * time.Second
	)
	askAgain := func(m *client.Member, now time.Duration) { m.Urgent(now) }
	replace := func(m *client.Member, now time.Duration) { m.SetMembership(now, 10, 0, []string{"a", "d", "e"}) }
	for _, tc := range []struct {
		name       string
		limit      limits.Limit
		reports    time.Duration // for how long the member reports; negative if it never does
		responding []string
		gap        time.Duration // the time without reports after that
		then       func(m *client.Member, now time.Duration)
		want       string
	}{
		{"it has never asked", hourly, -1, nil, long, nil, pending},
		{"its first request is in flight", hourly, 0, nil, quota.Tick, nil, pending},
		{"its allocation has expired unused", hourly, long, aggregators, long, nil, pending},
		{"it asks again after a gap", hourly, long, aggregators, long, askAgain, pending},
		{"it has new aggregators", hourly, long, aggregators, 0, replace, pending},
		{"it asks for a slot", limits.Limit{Count: 20}, long, aggregators, time.Millisecond, askAgain, pending},
		{"they allocate little", hourly, long, aggregators, 0, nil, allocated},
		{"one responds", hourly, long, []string{"a"}, 0, nil, "only one aggregator responds"},
		{"none responds", hourly, long, nil, 0, nil, "no aggregators respond"},
	} {
		m := client.NewMember(0, client.Config{Limit: tc.limit})
		m.SetMembership(0, 10, 0, aggregators)
		reportUntil(m, tc.reports, tc.responding)
		now := tc.reports + tc.gap
		if tc.then != nil {
			tc.then(m, now)
		}
		if got := m.Explain(now).Part(); !strings.Contains(got, tc.want) {
			t.Errorf("%s: the text is %q, want %q in it", tc.name, got, tc.want)
		}
	}
}
