// Package clock reads the monotonic clock, and formats durations for display.
package clock

import "time"

// epoch is long before the start of the process and of a test's virtual time, because a time of 0
// often means never. It is a fixed date, so that virtual time reads the same in each run. The odd
// nanoseconds keep a test's steps from coinciding with the ends of intervals.
var epoch = func(now time.Time) time.Time { return now.Add(-max(now.Sub(time.Unix(0, 123456789)), MinRealTime)) }(time.Now())

// MinRealTime is the least that Now returns in real time. A lower reading means that a test is
// running in virtual time.
const MinRealTime = 50 * 365 * 24 * time.Hour

// Now returns the monotonic time since an arbitrary instant. Only differences between two readings
// are meaningful. It costs half as much as time.Now, because it reads only the monotonic clock.
func Now() time.Duration { return time.Since(epoch) }
