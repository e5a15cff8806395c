package model

import "time"

// TrialResultTime returns how long the result of a trial applies, given the caller timeout. A trial
// changes the load to tell an overloaded endpoint from one that is slow at any load. The expiry
// bounds the harm of a wrong result.
func TrialResultTime(timeout time.Duration) time.Duration { return 30 * max(timeout, time.Second) }
