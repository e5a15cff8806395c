package balancer

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// TestSteps checks the steps that follow each sequence of outcomes. Endpoints 0 and 1 are
// preferred, and 2 and 3 are not. r is a refusal by the breaker, d one by the cluster, f a failure,
// u an attempt that reaches no server, and w a backoff.
func TestSteps(t *testing.T) {
	trips := []time.Duration{1, 4, 3, 2}
	for _, tc := range []struct {
		name, happens, want string
		view                known
	}{
		{"a failure is retried at another endpoint", "fw", "send 0, retry, send 1", known{}},
		{"a refusal moves on at once", "rrr", "send 0, send 1, send 2, send 3", known{}},
		{"if all have refused, the one that did so first is probed", "rrrr", "send 0, send 1, send 2, send 3, probe 1", known{openFor: trips}},
		{"not if the cluster is why", "d", "send 0, end", known{}},
		{"an attempt that reaches nobody is taken over", "uf", "send 0, send 1, retry", known{}},
		{"or else counts", "urrrw", "send 0, send 1, send 2, send 3, retry, send 1", known{}},
		{"a failure is diverted where there is room", "f", "send 0, divert 2", known{takes: 1 << 2, failed: 1 << 1}},
		{"but not while a sibling does well", "fw", "send 0, retry, send 1", known{takes: 1 << 2}},
		{"unless both may be in trouble", "f", "send 0, divert 2", known{takes: 1 << 2, trouble: 1 << 0}},
		{"and so is what was dimmed", "d", "send 0, divert 2", known{takes: 1 << 2}},
		{"if it fails there too, it is retried at home", "ffw", "send 0, divert 2, retry, send 1", known{takes: 1<<2 | 1<<3, failed: 1 << 1}},
		{"what nobody has room for is retried elsewhere", "fwfw", "send 0, retry, send 1, retry, send 2", known{}},
		{"and goes farther away if home accepts no retries", "fwfw", "send 0, retry, send 2, retry, send 3", known{off: 3}},
		{"one that reaches nobody elsewhere counts as if nobody had taken it", "fuuw", "send 0, divert 2, divert 3, retry, send 1", known{takes: 1<<2 | 1<<3, failed: 1 << 1}},
		{"an open breaker is passed over, and the nearest one comes next", "ru", "send 0, send 1, send 2", known{takes: 1 << 2}},
		{"if nobody takes it, it is retried", "frw", "send 0, divert 2, retry, send 1", known{takes: 1 << 2, failed: 1 << 1}},
		{"or stays refused", "dr", "send 0, divert 2, end", known{takes: 1 << 2}},
		{"only once", "frwf", "send 0, divert 2, retry, send 1, retry", known{takes: 1 << 2, failed: 1 << 1}},
		{"an error that is not worth another attempt ends it", "x", "send 0, end", known{takes: 1 << 2}},
	} {
		if tc.view.openFor == nil {
			tc.view.openFor = make([]time.Duration, 4)
		}
		table, c := NewTable("", tier(2, 2)), Picker{}
		got := []string{told(c.Begin(&table, &tc.view))}
		for _, what := range tc.happens {
			s := happen(&c, &table, &tc.view, what)
			if got = append(got, told(s)); s.Do == End {
				break
			}
		}
		if got := strings.Join(got, ", "); got != tc.want {
			t.Errorf("%s:\ngot  %s\nwant %s", tc.name, got, tc.want)
		}
	}
}

func happen(c *Picker, t *Table, v View, what rune) Step {
	switch what {
	case 'r', 'd':
		if what == 'd' {
			return c.Refused(t, v, Refusal{By: inspect.SourceCluster})
		}
		return c.Refused(t, v, Refusal{})
	case 'w':
		c.Next(t, v)
		return c.BeginRetry(t, v)
	}
	return c.Failed(t, v, Failure{Unreached: what == 'u', MayResend: what != 'x'})
}

func told(s Step) string {
	if s.For == Diverted {
		return fmt.Sprint("divert ", s.At)
	}
	return [...]string{"end", fmt.Sprint("send ", s.At), "retry", fmt.Sprint("probe ", s.At)}[s.Do]
}

// TestCallsEnd checks that a call always ends if its retries do, that it is diverted at most once,
// and that it asks no endpoint forever.
func TestCallsEnd(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n := rapid.IntRange(1, 6).Draw(r, "endpoints")
		home := rapid.IntRange(1, n).Draw(r, "home")
		bits := func(what string) uint64 { return rapid.Uint64Range(0, 63).Draw(r, what) }
		v := &known{
			off: bits("refusing"), alone: bits("alone"), trouble: bits("trouble"),
			takes: bits("takes"), openFor: make([]time.Duration, n),
		}
		v.openFor[rapid.IntRange(0, n-1).Draw(r, "open")] = time.Second
		table, c := NewTable("", tier(home, n-home)), Picker{}
		s, waits, diverted := c.Begin(&table, v), 0, 0
		for steps := 0; s.Do != End && waits < 4; steps++ {
			if steps > 60 {
				r.Fatal("it goes on and on")
			}
			what := rapid.SampledFrom([]rune("rdfux")).Draw(r, "what")
			if s.Do == Retry {
				what = 'w'
				waits++
			}
			if s.For == Diverted && (what == 'f' || what == 'x') {
				diverted++
			}
			s = happen(&c, &table, v, what)
		}
		if diverted > 1 {
			r.Errorf("it was diverted %d times", diverted)
		}
	})
}

// TestFailoverRetries checks which retries may go without a token: those that leave a failing
// endpoint.
func TestFailoverRetries(t *testing.T) {
	for _, tc := range []struct {
		name      string
		endpoints int
		view      known
		below     bool
		want      bool
	}{
		{"to another endpoint", 2, known{}, false, true},
		{"there is no other", 1, known{}, false, false},
		{"another one calls the same service below", 2, known{}, true, false},
	} {
		table, c := NewTable("", tier(tc.endpoints, 0)), Picker{}
		c.Begin(&table, &tc.view)
		c.Failed(&table, &tc.view, Failure{MayResend: true, Downstream: tc.below})
		if a := c.Next(&table, &tc.view); a.Failover != tc.want {
			t.Errorf("%s: %+v", tc.name, a)
		}
	}
}

// TestThrottledRefusals checks which refusals count as throttling: those of first attempts by the
// cluster, and by an operator or this process if some are still admitted.
func TestThrottledRefusals(t *testing.T) {
	for r, want := range map[Refusal]bool{
		{}:                                       false,
		{By: inspect.SourceLocal, Partial: true}: true, // without a cluster
		{By: inspect.SourceCluster}:              true,
		{By: inspect.SourceCluster, Partial: true}:  true,
		{By: inspect.SourceCluster, Retry: true}:    false,
		{By: inspect.SourceOperator}:                false,
		{By: inspect.SourceOperator, Partial: true}: true,
	} {
		if r.Throttled() != want {
			t.Errorf("%+v: %v", r, !want)
		}
	}
}
