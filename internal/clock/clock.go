// Package clock reads the monotonic time.
package clock

import "time"

// epoch is long before the process began, since a time of 0 often stands for never. That holds in a test's virtual time, too, which begins
// in the year 2000. To have that read the same in each run it is a fixed date, and no round one, so that tests' steps end amid intervals.
var epoch = func(now time.Time) time.Time { return now.Add(-max(now.Sub(time.Unix(0, 123456789)), Real)) }(time.Now())

// Real is what Now returns at least, but in a test's virtual time.
const Real = 50 * 365 * 24 * time.Hour

// Now returns the monotonic time since an arbitrary instant. Only differences between two readings mean anything. It costs
// half as much as time.Now, because it reads only the monotonic clock.
func Now() time.Duration { return time.Since(epoch) }
