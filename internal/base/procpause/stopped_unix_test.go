//go:build unix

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
