package model

import "time"

const (
	// MaxPushback is the longest time for which retries avoid an endpoint at its own request,
	// whatever it asked for.
	MaxPushback = 30 * time.Second

	// PushbackTold is how long a pushback that one member has seen counts for others. Two
	// members must have seen one within that time.
	PushbackTold = 5 * time.Second
)

// Pushback is an endpoint's request not to be sent retries for a while (Retry-After, or gRPC's
// retry pushback), as one member has seen it. The zero Pushback means that there is none.
type Pushback struct {
	Left time.Duration // of the time that was asked for
	Ago  time.Duration // when it was asked for
}

// Pushback returns how long retries to the endpoint must wait according to the cluster; 0 if
// they need not.
func (a *Advice) Pushback(now time.Duration) time.Duration {
	if a.Until == 0 {
		return 0
	}
	return max(a.Until-now, 0)
}
