package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// An outcome is how a test ended, as in the output of go test -json, or its state when the process
// exited. The zero value means that it did not start.
type outcome string

const (
	passed  outcome = "pass"
	failed  outcome = "fail"
	skipped outcome = "skip"
	hung    outcome = "run"   // it was running
	waiting outcome = "pause" // it is a parallel test that was waiting for others
)

func (o outcome) fine() bool { return o == passed || o == skipped }

// A report has the outcomes of tests by their names, in which a slash separates a test from its subtests.
type report struct {
	outcomes map[string]outcome
	output   map[string]string // of the tests that did not pass
	maxIdle  time.Duration     // the longest time without output
}

func newReport() report { return report{outcomes: map[string]outcome{}, output: map[string]string{}} }

// all runs the tests that match the pattern, apart from the exceptions. If a test crashes the
// process or hangs, it reruns the others without that test.
func (b binary) all(ctx context.Context, by mode, idleTimeout time.Duration, pattern string, except []string) (report, error) {
	whole := newReport()
	for {
		r, err := b.run(ctx, by, idleTimeout, "-test.run="+pattern, "-test.skip="+strings.Join(each(except, only), "|"))
		if err != nil {
			return whole, err
		}
		maps.Copy(whole.outcomes, r.outcomes)
		maps.Copy(whole.output, r.output)
		whole.maxIdle = max(whole.maxIdle, r.maxIdle)
		ended := r.ended()
		if len(ended) == 0 {
			return whole, nil
		}
		except = append(except, ended...)
	}
}

// ended returns the tests that ended the process prematurely: those that panicked, and those that
// were running and not merely waiting for subtests.
func (r report) ended() []string {
	var tests []string
	for test, o := range r.outcomes {
		if o == hung || o == waiting || o == failed && strings.Contains(r.output[test], "\npanic: ") {
			tests = append(tests, test)
		}
	}
	return each(slices.DeleteFunc(leaves(tests), func(t string) bool { return r.outcomes[t] == waiting }), isolate)
}

// run runs the tests that the flags select. It kills them after idleTimeout without output.
func (b binary) run(ctx context.Context, by mode, idleTimeout time.Duration, selection ...string) (report, error) {
	tests := exec.CommandContext(ctx, b.path, slices.Concat([]string{"-test.v=test2json", "-test.timeout=0"}, b.flags, selection)...)
	tests.Dir, tests.Env = b.dir, append(os.Environ(), "SEND_BY="+string(by))
	events := exec.CommandContext(ctx, "go", "tool", "test2json")
	in, err := events.StdinPipe()
	if err != nil {
		return report{}, err
	}
	out, err := events.StdoutPipe()
	if err != nil {
		return report{}, err
	}
	tests.Stdout, tests.Stderr = in, in
	tests.WaitDelay = time.Second // for child processes of the tests
	if err := events.Start(); err != nil {
		return report{}, err
	}
	if err := tests.Start(); err != nil {
		return report{}, err
	}
	watchdog := time.AfterFunc(idleTimeout, func() {
		_ = tests.Process.Signal(syscall.SIGQUIT) // prints the goroutine stacks
		time.AfterFunc(5*time.Second, func() { _ = tests.Process.Kill() })
	})
	defer watchdog.Stop()
	go func() {
		_ = tests.Wait() // Failed tests cause an error here.
		_ = in.Close()
	}()
	last, maxIdle := time.Now(), time.Duration(0)
	r, err := read(out, func() {
		maxIdle, last = max(maxIdle, time.Since(last)), time.Now()
		watchdog.Reset(idleTimeout)
	})
	r.maxIdle = maxIdle
	return r, errors.Join(err, events.Wait(), ctx.Err())
}

// read reads the output of test2json, and calls heard for each line.
func read(out io.Reader, heard func()) (report, error) {
	r := newReport()
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		heard()
		var e struct{ Action, Test, Output string }
		if json.Unmarshal(lines.Bytes(), &e) != nil || e.Test == "" {
			continue
		}
		switch e.Action {
		case "output":
			r.output[e.Test] += e.Output
		case "cont":
			r.outcomes[e.Test] = hung
		default:
			r.outcomes[e.Test] = outcome(e.Action)
			if r.outcomes[e.Test].fine() {
				delete(r.output, e.Test)
			}
		}
	}
	return r, lines.Err()
}
