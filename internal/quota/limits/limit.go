// Package limits defines the values that the implementation of quotas shares with the cluster and the console: a
// limit, its state and a provider's status. Package retry/quota converts them to its public types.
package limits

import (
	"fmt"
	"time"
)

// Limit is what an API provider allows a whole account. The zero Limit is learned from responses.
type Limit struct {
	Count float64       // requests, tokens or points
	Per   time.Duration // the period of Count; 0 for a concurrency limit
	Burst float64       // 0 means most of Count if Per is at least 10 s, else one second's worth
}

// Check returns an error that describes what is wrong with the limit, or nil.
func (l Limit) Check() error {
	switch {
	case l == Limit{}:
		return nil
	case !(l.Count > 0) || l.Count > maxCount:
		return fmt.Errorf("the Count is %v; want more than 0, and at most %g", l.Count, float64(maxCount))
	case l.Per < 0:
		return fmt.Errorf("the Per is %v; want a period, or 0 for a concurrency limit", l.Per)
	case l.Burst != 0 && (!(l.Burst > 0) || l.Burst > maxCount):
		return fmt.Errorf("the Burst is %v; want more than 0, and at most %g, or 0 for the default", l.Burst, float64(maxCount))
	case l.Per > 0 && Rate(l) > maxCount:
		return fmt.Errorf("%v in %v is more than %g per second", l.Count, l.Per, float64(maxCount))
	}
	return nil
}

const maxCount = 1e9

// Known reports whether the limit has been set.
func (l Limit) Known() bool { return l.Count > 0 }

// Held reports whether the limit is a concurrency limit, under which a call holds its cost until it
// ends.
func (l Limit) Held() bool { return l.Count > 0 && l.Per == 0 }

// Rate returns the limit in units per second, or 0 if it is unknown. For a concurrency limit it
// returns the number of calls.
func Rate(l Limit) float64 {
	if l.Per <= 0 {
		return l.Count
	}
	return l.Count / l.Per.Seconds()
}
