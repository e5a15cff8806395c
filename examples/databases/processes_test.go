//go:build unix

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// This file starts child processes and collects their logs.

const (
	eventTimeout = 20 * time.Second // for an event that a test waits for; more than a call's deadline
	reportedTail = 25               // log lines of each process that a failed test prints
)

// event is one line of a child's JSON log. The children share the clock of this host.
type event struct {
	Time time.Time
	Msg  string

	Address  string        // "started": where the process listens
	Endpoint string        // "attempt", "switched"
	Latency  time.Duration // "attempt"
	Error    string        // "attempt", "call": empty after a success
	Value    string        // "call": the name of the server that responded
	Replicas int           // "call": the size of the cluster
	Reason   string        // "switched"
	Since    time.Time     // "switched": when the switch was decided

	line string
}

// process is a child that logs JSON to its standard output.
type process struct {
	cmd     *exec.Cmd
	address string
	stderr  bytes.Buffer  // may be read after exited is closed
	exited  chan struct{} // closed when the process has ended and its log is complete
	logged  chan struct{} // signals new events

	mu     sync.Mutex
	events []event
}

// startProcess starts a child, and waits until it has logged its address.
func startProcess(t testing.TB, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{cmd: cmd, exited: make(chan struct{}), logged: make(chan struct{}, 1)}
	// The child inherits no variables, so that it cannot pick up the settings of a real cluster.
	cmd.Env = append(cmd.Env, "GORACE=atexit_sleep_ms=0")
	cmd.Stderr = &p.stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(p.exited)
		lines := bufio.NewScanner(stdout)
		for lines.Buffer(nil, 16<<20); lines.Scan(); {
			e := event{line: lines.Text()}
			_ = json.Unmarshal(lines.Bytes(), &e) // The library's lines may use other types.
			p.mu.Lock()
			p.events = append(p.events, e)
			p.mu.Unlock()
			select {
			case p.logged <- struct{}{}:
			default:
			}
		}
		_ = cmd.Wait()
	}()
	t.Cleanup(func() {
		if p.kill(); t.Failed() {
			t.Logf("the log of process %d ends with:\n%s\n%s", cmd.Process.Pid, p.tail(), &p.stderr)
		}
	})
	p.address = p.await(t, "its start", func(e event) bool { return e.Msg == "started" }).Address
	return p
}

// await returns the first event that matches, and waits for it if necessary.
func (p *process) await(t testing.TB, what string, matches func(event) bool) event {
	t.Helper()
	timeout := time.After(eventTimeout)
	for exited := false; ; {
		events := p.log()
		if i := slices.IndexFunc(events, matches); i >= 0 {
			return events[i]
		}
		if exited {
			t.Fatalf("process %d ended with %v before it logged %s", p.cmd.Process.Pid, p.cmd.ProcessState, what)
		}
		select {
		case <-p.logged:
		case <-p.exited:
			exited = true
		case <-timeout:
			t.Fatalf("process %d did not log %s within %v", p.cmd.Process.Pid, what, eventTimeout)
		}
	}
}

// log returns the events so far. The caller must not change them.
func (p *process) log() []event {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.events
}

// tail returns the last lines of the log, without the successful attempts and calls.
func (p *process) tail() string {
	var lines []string
	for _, e := range p.log() {
		if e.Error != "" || e.Msg != "attempt" && e.Msg != "call" {
			lines = append(lines, e.line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-reportedTail):], "\n")
}

func (p *process) signal(t testing.TB, sig os.Signal) {
	t.Helper()
	if err := p.cmd.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	<-p.exited
}

// stopAll asks the processes to finish their calls, and waits until they have ended without an error.
func stopAll(t testing.TB, processes []*process) {
	t.Helper()
	for _, p := range processes {
		p.signal(t, syscall.SIGTERM)
	}
	timeout := time.After(eventTimeout)
	for _, p := range processes {
		select {
		case <-p.exited:
			if !p.cmd.ProcessState.Success() {
				t.Errorf("process %d ended with %v", p.cmd.Process.Pid, p.cmd.ProcessState)
			}
		case <-timeout:
			t.Fatalf("process %d did not end within %v", p.cmd.Process.Pid, eventTimeout)
		}
	}
}
