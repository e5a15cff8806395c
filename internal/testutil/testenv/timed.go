package testenv

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"
)

const (
	maxRuns            = 3                     // how often a test is run on an overloaded machine
	sampleInterval     = 5 * time.Millisecond  // how often watch measures how late a goroutine wakes up
	maxSchedulingDelay = 50 * time.Millisecond // beyond this scheduling delay, a test's timings are meaningless
)

// RealTimeOnly skips a test unless REALTIME=1 or SLOW=1 is set, so that the result of a plain go test
// does not depend on the speed of the machine.
func RealTimeOnly(t testing.TB) {
	t.Helper()
	if !enabled("REALTIME") && !Slow() {
		t.Skip("it depends on real time; set REALTIME=1 to run it")
	}
}

// Timed runs a test that cannot use virtual time; see RealTimeOnly. Meanwhile it measures whether the
// machine keeps up. If the test fails while the machine is too slow, it is run again, up to three
// times in all. It passes only if a run has passed.
//
// The test gets a TB of its own, whose cleanups run after each run.
func Timed(t *testing.T, test func(t testing.TB)) {
	t.Helper()
	RealTimeOnly(t)
	timed(t, test, watch)
}

// timed is Timed with a replaceable watch. It calls watch before each run of the test, and the
// function that watch returned after it, to get the longest delay of the machine.
func timed(t testing.TB, test func(t testing.TB), watch func() func() time.Duration) {
	t.Helper()
	for n := 1; ; n++ {
		latest := watch()
		a := run(t, test)
		behind := latest()
		switch {
		case !a.failed && a.skipped != "":
			t.Skip(a.skipped)
		case !a.failed:
			return
		case behind <= maxSchedulingDelay:
			t.Fatalf("the test failed, and the machine was at most %v late:\n%s", behind, a.output())
		case n == maxRuns:
			t.Fatalf("there is no valid result, because the machine was %v late, and at most %v are allowed; the last of %d runs failed:\n%s", behind, maxSchedulingDelay, n, a.output())
		}
		t.Logf("the test failed and is run again, since the machine was %v late:\n%s", behind, a.output())
	}
}

// schedulingLag adds up delays that follow each other closely. A starved process gets the processor
// often but briefly, so a request can be far behind although no single wake-up is very late.
type schedulingLag struct{ current, worst time.Duration }

// add records how late a sample was. Each sample also makes up for one sampleInterval, so delays add
// up only while the process waits for the processor most of the time.
func (l *schedulingLag) add(late time.Duration) {
	l.current = max(l.current-sampleInterval, 0) + late
	l.worst = max(l.worst, l.current)
}

// watch measures how late an idle goroutine wakes up, until latest is called, which returns the
// worst lag.
func watch() (latest func() time.Duration) {
	stop, most := make(chan struct{}), make(chan time.Duration)
	go func() {
		var lag schedulingLag
		for {
			due := time.Now().Add(sampleInterval)
			select {
			case <-time.After(sampleInterval):
				lag.add(time.Since(due))
			case <-stop:
				most <- lag.worst
				return
			}
		}
	}()
	return func() time.Duration { close(stop); return <-most }
}

// attempt is one run of a test. It buffers the errors until it is known whether the run counts.
type attempt struct {
	testing.TB
	ctx context.Context //nolint:containedctx // a testing.TB has one, which its method Context returns

	mu       sync.Mutex
	failed   bool
	skipped  string
	errors   []string
	cleanups []func()
}

func run(t testing.TB, test func(t testing.TB)) *attempt {
	ctx, cancel := context.WithCancel(t.Context())
	a := &attempt{TB: t, ctx: ctx}
	a.guarded(func() { test(a) })
	cancel()
	for _, f := range slices.Backward(a.cleanups) {
		a.guarded(f)
	}
	return a
}

// guarded runs f on a goroutine of its own, since f may call runtime.Goexit.
func (a *attempt) guarded(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	<-done
}

func (a *attempt) output() (text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, e := range a.errors {
		text += "    " + e + "\n"
	}
	return text
}

func (a *attempt) fail(text string) {
	_, file, line, _ := runtime.Caller(2)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failed = true
	if text != "" {
		a.errors = append(a.errors, fmt.Sprintf("%s:%d: %s", file, line, text))
	}
}

func (a *attempt) Context() context.Context          { return a.ctx }
func (a *attempt) Fail()                             { a.fail("") }
func (a *attempt) FailNow()                          { a.fail(""); runtime.Goexit() }
func (a *attempt) Error(args ...any)                 { a.fail(fmt.Sprint(args...)) }
func (a *attempt) Errorf(format string, args ...any) { a.fail(fmt.Sprintf(format, args...)) }
func (a *attempt) Fatal(args ...any)                 { a.fail(fmt.Sprint(args...)); runtime.Goexit() }

func (a *attempt) Fatalf(format string, args ...any) {
	a.fail(fmt.Sprintf(format, args...))
	runtime.Goexit()
}

func (a *attempt) Failed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.failed
}

func (a *attempt) Cleanup(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cleanups = append(a.cleanups, f)
}

func (a *attempt) skip(why string) {
	a.mu.Lock()
	a.skipped = why
	a.mu.Unlock()
	runtime.Goexit()
}

func (a *attempt) SkipNow()                         { a.skip("skipped") }
func (a *attempt) Skip(args ...any)                 { a.skip(fmt.Sprint(args...)) }
func (a *attempt) Skipf(format string, args ...any) { a.skip(fmt.Sprintf(format, args...)) }
