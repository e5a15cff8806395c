package main

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// replica is a process of the replica program on a host.
type replica struct {
	*program.Process
	name string
	host *network.Host

	mu           sync.Mutex
	exitExpected bool // the scenario expects the process to exit
	statuses     []status
}

// status is a status line of a replica, and the time at which it was received.
type status struct {
	at        time.Time
	Health    diagnostics.Health     `json:"health"`
	Endpoints []diagnostics.Endpoint `json:"endpoints"`
	Calls     calls                  `json:"calls"`
	Errors    []string               `json:"errors"`
	Took      histogram              `json:"took"`
}

// launch starts the process on the replica's host. If logFile is not empty, it receives the log.
func (r *replica) launch(cmd *exec.Cmd, logFile string) (err error) {
	r.Process, err = program.Start(cmd, func() error { return r.host.Start(cmd, r.name) }, logFile, func(s status) {
		s.at = time.Now()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.statuses = append(r.statuses, s)
	})
	return err
}

// latest returns the replica's most recent status.
func (r *replica) latest() status {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.statuses) == 0 {
		return status{}
	}
	return r.statuses[len(r.statuses)-1]
}

// since returns the statuses that were received at or after t.
func (r *replica) since(t time.Time) []status {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := len(r.statuses)
	for i > 0 && !r.statuses[i-1].at.Before(t) {
		i--
	}
	return r.statuses[i:]
}

// calls returns the calls that have ended since the given time, and the errors of the lost ones. If
// many were lost, the list of errors is incomplete.
func (r *replica) calls(since time.Time) (c calls, errs []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var before, now status
	for _, s := range r.statuses {
		if s.at.After(since) {
			errs = append(errs, s.Errors...)
		} else {
			before = s
		}
		now = s
	}
	return now.Calls.minus(before.Calls), errs
}

// lastLoss returns when the replica last reported a lost call.
func (r *replica) lastLoss() (at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := 0
	for _, s := range r.statuses {
		if n := s.Calls.lost(); n > before {
			before, at = n, s.at
		}
	}
	return at
}

// logged reports whether a line of the log has all these words.
func (r *replica) logged(words ...string) bool {
	return slices.ContainsFunc(r.Log(), func(line string) bool {
		return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) })
	})
}

// signal sends a signal. After SIGTERM or SIGKILL, the exit does not count as a crash.
func (r *replica) signal(s syscall.Signal) {
	if s == syscall.SIGTERM || s == syscall.SIGKILL {
		r.expectExit()
	}
	r.Signal(s)
}

// expectExit prevents the replica's exit from counting as a crash.
func (r *replica) expectExit() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.exitExpected = true
}

// crashed reports whether the replica has exited unexpectedly.
func (r *replica) crashed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.exitExpected && !r.Alive()
}

// calls counts calls by outcome: "ok", "failed", or "refused by" and the source of the refusal.
type calls map[string]int

func (c calls) minus(d calls) calls {
	left := calls{}
	for how, n := range c {
		if n > d[how] {
			left[how] = n - d[how]
		}
	}
	return left
}

func (c calls) all() (n int) {
	for _, m := range c {
		n += m
	}
	return n
}

// lost returns the number of calls that did not succeed.
func (c calls) lost() int { return c.all() - c["ok"] }

func (c calls) String() string {
	text := fmt.Sprintf("%d of %d calls lost", c.lost(), c.all())
	var how []string
	for _, h := range []string{"failed", "refused by local", "refused by cluster"} {
		if c[h] > 0 {
			how = append(how, fmt.Sprintf("%d %s", c[h], h))
		}
	}
	if len(how) > 0 {
		text += " (" + strings.Join(how, ", ") + ")"
	}
	return text
}

// histogram counts calls by their latency in milliseconds.
type histogram map[int]int

// slowest returns the latency that only the given share of the calls exceeded.
func (t histogram) slowest(share float64) time.Duration {
	left := 0
	for _, n := range t {
		left += n
	}
	left = int(share * float64(left))
	for _, ms := range slices.Backward(slices.Sorted(maps.Keys(t))) {
		if left -= t[ms]; left < 0 {
			return time.Duration(ms) * time.Millisecond
		}
	}
	return 0
}
