// Package clock reads the monotonic time.
package clock

import "time"

// epoch is long before the process began, and before a test's virtual time does, since a time of 0 often stands for never. It is a fixed
// date, so that virtual time reads the same in each run. The odd nanoseconds keep a test's steps from ending just when an interval does.
var epoch = func(now time.Time) time.Time { return now.Add(-max(now.Sub(time.Unix(0, 123456789)), Real)) }(time.Now())

// Real is what Now returns at least, but in a test's virtual time.
const Real = 50 * 365 * 24 * time.Hour

// Now returns the monotonic time since an arbitrary instant. Only differences between two readings mean anything. It costs
// half as much as time.Now, because it reads only the monotonic clock.
func Now() time.Duration { return time.Since(epoch) }
