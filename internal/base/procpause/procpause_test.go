package procpause

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

const child = "AWAKE_CHILD"

// TestMain also acts as the process that is paused. It prints for how long it was paused, once on
// resuming and once later.
func TestMain(m *testing.M) {
	if os.Getenv(child) == "" {
		os.Exit(m.Run())
	}
	start := clock.Now()
	RecordCall(start)
	_, _ = os.Stdout.WriteString("ready\n")
	_, _ = os.Stdin.Read(make([]byte, 1)) // the test writes while this process is stopped
	first := PausedWithin(clock.Now() - start)
	time.Sleep(5 * checkInterval)
	then := PausedWithin(clock.Now() - start)
	_, _ = os.Stdout.WriteString(first.String() + " " + then.String() + "\n")
}

// TestStopped stops a process for a second, as a live migration does.
func TestStopped(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Env = append(os.Environ(), child+"=1")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line := func() string {
		b := make([]byte, 64)
		n, _ := out.Read(b)
		return string(b[:max(n-1, 0)])
	}
	if s := line(); s != "ready" {
		t.Fatalf("it said %q", s)
	}
	const stood = time.Second
	if err := cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(stood)
	if _, err := in.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	said := line()
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	a, b, _ := strings.Cut(said, " ")
	first, err1 := time.ParseDuration(a)
	then, err2 := time.ParseDuration(b)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatalf("it said %q: %v", said, err)
	}
	if first < stood-checkInterval-pauseThreshold || then < stood-checkInterval-pauseThreshold {
		t.Errorf("of a pause of %v it knew of %v at once, and of %v later", stood, first, then)
	}
}

// TestPauses runs a timeline: checks that are on time, a pause, its end, and a time without calls.
func TestPauses(t *testing.T) {
	var c detector
	at := func(ms int) time.Duration { return clock.MinRealTime + time.Duration(ms)*time.Millisecond }
	c.called.Store(int64(at(0)))
	next := c.observe(0, at(0))
	for i := range 10 {
		next = c.observe(next, next+time.Duration(i)*time.Millisecond)
	}
	if c.lastEnd(next) != 0 || c.pausedWithin(next, time.Second) != 0 {
		t.Errorf("a pause without any: %v", c.pauses)
	}
	stood := next + 3*time.Second
	check := func(when string) {
		t.Helper()
		for of, want := range map[time.Duration]time.Duration{time.Second: time.Second, 3500 * time.Millisecond: 3 * time.Second} {
			if lost := c.pausedWithin(stood, of); lost != want {
				t.Errorf("%s: of the last %v %v were lost, want %v", when, of, lost, want)
			}
		}
		if c.lastEnd(stood) != stood {
			t.Errorf("%s: awake since %v, want %v", when, c.lastEnd(stood), stood)
		}
	}
	check("before it has looked")
	old := next
	next = c.observe(next, stood)
	check("afterwards")
	if c.observe(old, stood) != 0 {
		t.Error("two look")
	}
	if lost := c.pausedWithin(stood+checkInterval, checkInterval); lost != 0 {
		t.Errorf("%v were lost after it", lost)
	}
	if next = c.observe(next, at(0)+idleTimeout+time.Second); next != 0 || c.lastEnd(at(0)+time.Hour) != at(0)+idleTimeout+time.Second {
		t.Errorf("it looks at %v, without a call", next)
	}
}

// TestVirtualTime checks that no pause is detected in a test's virtual time.
func TestVirtualTime(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		began := clock.Now()
		RecordCall(began)
		time.Sleep(time.Minute)
		if now := clock.Now(); PausedWithin(now-began) != 0 || LastEnd(now) != 0 {
			t.Errorf("lost %v, awake since %v", PausedWithin(now-began), LastEnd(now))
		}
	})
}
