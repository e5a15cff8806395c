//go:build linux

package main

import (
	"os"
	"syscall"
	"time"
)

// A processSet is the processes that share a CPU quota: one Go process, or the backends of a
// database. Its methods ignore processes that have exited.
type processSet []*os.Process

func (s processSet) stop()   { s.signal(syscall.SIGSTOP) }
func (s processSet) resume() { s.signal(syscall.SIGCONT) }

func (s processSet) signal(sig os.Signal) {
	for _, p := range s {
		_ = p.Signal(sig)
	}
}

// cpuTime returns the user and system time that the processes have used.
func (s processSet) cpuTime() time.Duration {
	var sum time.Duration
	for _, p := range s {
		sum += readClock(processClock(p.Pid))
	}
	return sum
}
