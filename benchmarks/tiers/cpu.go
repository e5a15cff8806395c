//go:build linux

package main

import (
	"crypto/sha256"
	"time"

	"golang.org/x/sys/unix"
)

// processClock returns the ID of a process's CPU clock, as clock_getcpuclockid(3) does.
func processClock(pid int) int32 { return int32(^pid<<3 | 2) }

// readClock returns the time of a clock, or zero if its process has exited.
func readClock(id int32) time.Duration {
	var t unix.Timespec
	if unix.ClockGettime(id, &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

var workInput [16 << 10]byte // takes some microseconds to hash

// compute uses the given amount of CPU time. Time in which the goroutine waits does not count.
func compute(work time.Duration) {
	// A longer or negative step means that the scheduler ran other goroutines or changed threads.
	const maxStep = 250 * time.Microsecond
	last := readClock(unix.CLOCK_THREAD_CPUTIME_ID)
	for work > 0 {
		sha256.Sum256(workInput[:])
		now := readClock(unix.CLOCK_THREAD_CPUTIME_ID)
		work -= min(max(now-last, 0), maxStep)
		last = now
	}
}
