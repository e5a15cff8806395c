package testenv

import (
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// judge is the testing.TB that timed gets, and records how the test ended.
type judge struct {
	testing.TB
	outcome string
}

func (j *judge) Helper()             {}
func (j *judge) Logf(string, ...any) {}
func (j *judge) Fatalf(format string, args ...any) {
	j.outcome = "failed"
	runtime.Goexit()
}

func (j *judge) Skip(...any) {
	j.outcome = "skipped"
	runtime.Goexit()
}

// TestTimed checks that a failure counts if the machine kept up, and that otherwise the test is run
// again.
func TestTimed(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		name  string
		late  []time.Duration // delay of the machine in each run
		fails int             // number of runs that fail, from the first on
		want  string
		runs  int
	}{
		{"it is well", []time.Duration{900 * ms}, 0, "", 1},
		{"it fails, and the machine kept up", []time.Duration{maxSchedulingDelay}, 1, "failed", 1},
		{"it is well the second time", []time.Duration{900 * ms, 0}, 1, "", 2},
		{"it fails once the machine keeps up", []time.Duration{900 * ms, 0}, 9, "failed", 2},
		{"the machine never keeps up", []time.Duration{900 * ms, 900 * ms, 900 * ms}, 9, "failed", 3},
	} {
		t.Run(tc.name, func(t *testing.T) {
			j, runs, cleaned := &judge{TB: t}, 0, 0
			var done sync.WaitGroup
			done.Go(func() {
				timed(j, func(t testing.TB) {
					t.Cleanup(func() { cleaned++ })
					if runs++; runs <= tc.fails {
						t.Error("no")
						t.Skip("a later skip must not hide the error")
					}
				}, func() func() time.Duration {
					return func() time.Duration { return tc.late[runs-1] }
				})
			})
			done.Wait()
			if j.outcome != tc.want || runs != tc.runs || cleaned != runs {
				t.Errorf("%q after %d runs and %d cleanups; want %q after %d", j.outcome, runs, cleaned, tc.want, tc.runs)
			}
		})
	}
}

func TestSchedulingLag(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		name    string
		pattern []time.Duration // delays of the samples, repeated ten times
		busy    bool
	}{
		{"the timers are imprecise", []time.Duration{ms}, false},
		{"delays are rare", append(make([]time.Duration, 20), 40*ms), false},
		{"the process is starved", []time.Duration{0, 40 * ms}, true},
		{"a delay is long", append(make([]time.Duration, 20), 60*ms), true},
	} {
		var lag schedulingLag
		for _, late := range slices.Repeat(tc.pattern, 10) {
			lag.add(late)
		}
		if busy := lag.worst > maxSchedulingDelay; busy != tc.busy {
			t.Errorf("%s: the worst lag is %v; want busy: %t", tc.name, lag.worst, tc.busy)
		}
	}
}

// TestFailureOutput checks that the text of a failure says where and why the test failed.
func TestFailureOutput(t *testing.T) {
	a := run(t, func(t testing.TB) {
		t.Errorf("%d is too many", 7)
		t.Fatal("the end")
	})
	if text := a.output(); !a.Failed() || !strings.Contains(text, "timed_test.go:") || !strings.Contains(text, "7 is too many") || !strings.Contains(text, "the end") {
		t.Errorf("said %q", text)
	}
}
