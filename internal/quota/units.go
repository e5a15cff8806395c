package quota

import (
	"math"
	"time"
)

// Unlimited stands for no limit.
const Unlimited = 1e9

// LongAgo is before anything that matters. Time may begin at any value.
const LongAgo = 1000 * time.Hour

// Since returns the seconds between two times.
func Since(now, then time.Duration) float64 { return (now - then).Seconds() }

// Fade returns what is left of 1 after some seconds, if it fades with this time constant.
func Fade(seconds, constant float64) float64 { return math.Exp(-seconds / constant) }

// Forever is how long it takes if nothing comes in.
const Forever = 1 << 62 * time.Nanosecond
