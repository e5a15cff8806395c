package virtualtime_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// retryTimes returns when the attempts of a failing call begin. A timer starts the call, because
// its goroutine inherits nothing from the test.
func retryTimes(t *testing.T) (times []time.Duration) {
	virtualtime.Test(t, func(t *testing.T) {
		start, done := time.Now(), make(chan error)
		time.AfterFunc(time.Second, func() {
			done <- retry.Do(t.Context(), retry.Policy{MaxAttempts: 3}, func(context.Context) error {
				times = append(times, time.Since(start))
				return errors.New("down")
			})
		})
		<-done
	})
	return times
}

// TestChild has the tests that child runs.
func TestChild(t *testing.T) {
	if os.Getenv("VIRTUALTIME_CHILD") == "" {
		t.Skip("other tests run this in a new process")
	}
	go func() { // draws in real time, which must not affect a bubble
		for t.Context().Err() == nil {
			random.Uint64()
		}
	}()
	for i := range 8 {
		t.Run(fmt.Sprint("retries", i), func(t *testing.T) {
			t.Parallel()
			fmt.Println(t.Name(), retryTimes(t), retryTimes(t))
		})
	}
	t.Run("inside", func(t *testing.T) { virtualtime.Test(t, (*testing.T).FailNow) })
	t.Run("afterwards", func(t *testing.T) { t.Error(retryTimes(t)) })
	t.Run("deadlock", func(t *testing.T) { virtualtime.Test(t, func(*testing.T) { select {} }) })
}

// child runs subtests of TestChild twice in a new process, and returns the output.
func child(t *testing.T, seed, subtests string) string {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.count=2", "-test.parallel=8", "-test.run=^TestChild$/"+subtests)
	cmd.Env = append(os.Environ(), "VIRTUALTIME_CHILD=1", "TEST_SEED="+seed)
	out, err := cmd.CombinedOutput()
	return fmt.Sprintln(string(out), err)
}

func TestSeedDeterminesJitter(t *testing.T) {
	times := func(seed, subtests string) []string {
		out := child(t, seed, subtests)
		runs := regexp.MustCompile(`retries5 \[.*`).FindAllString(out, -1)
		if len(runs) != 2 {
			t.Fatalf("want two runs:\n%s", out)
		}
		return runs
	}
	together := times("", "retries")
	if alone := times("1", "retries5"); !slices.Equal(alone, together) {
		t.Errorf("alone %v, beside other tests %v", alone, together)
	}
	if together[0] == together[1] {
		t.Errorf("both repetitions give %s", together[0])
	}
	if got := times("2", "retries5")[0]; got != together[1] {
		t.Errorf("seed 2 gives %s, want the second repetition, %s", got, together[1])
	}
}

func TestBubblesOfOneTestDiffer(t *testing.T) {
	if first := retryTimes(t); slices.Equal(first, retryTimes(t)) {
		t.Errorf("both bubbles give %v", first)
	}
}

func TestFailureNamesTheSeed(t *testing.T) {
	for _, tc := range []struct{ seed, subtest, want string }{
		{"", "inside", "TEST_SEED=1"},
		{"41", "inside", "TEST_SEED=42"},
		{"41", "afterwards", "TEST_SEED=41"},
		{"41", "deadlock", "TEST_SEED=41"},
		{"x", "retries0", "TEST_SEED must be a non-negative integer"},
	} {
		if out := child(t, tc.seed, tc.subtest); !strings.Contains(out, tc.want) {
			t.Errorf("%s: want %q in:\n%s", tc.subtest, tc.want, out)
		}
	}
}
