package quota

import (
	"math"
	"time"
)

// Unlimited stands for no limit.
const Unlimited = 1e9

// LongAgo is a duration after which all state has expired. Initial timestamps are now - LongAgo,
// because the clock may start at any value.
const LongAgo = 1000 * time.Hour

// Since returns the seconds between two times.
func Since(now, then time.Duration) float64 { return (now - then).Seconds() }

// Decay returns the exponential decay factor after the given seconds, for a time constant in
// seconds.
func Decay(seconds, constant float64) float64 { return math.Exp(-seconds / constant) }

// Forever is the wait for an event that will not happen.
const Forever = 1 << 62 * time.Nanosecond
