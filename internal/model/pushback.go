package model

import "time"

const (
	// MaxPushback caps the time for which an endpoint's pushback delays retries.
	MaxPushback = 30 * time.Second

	// PushbackTTL is how long a member reports a pushback that it has received. The pushback
	// applies to the cluster only if two members have received one within this time.
	PushbackTTL = 5 * time.Second
)

// Pushback is an endpoint's request to delay retries (Retry-After, or gRPC's retry pushback), as
// one member has received it. The zero Pushback means that there is none.
type Pushback struct {
	Left time.Duration // remaining part of the requested delay
	Ago  time.Duration // time since the request was received
}

// Pushback returns how long retries to the endpoint must wait according to the cluster; 0 if
// they need not.
func (a *Advice) Pushback(now time.Duration) time.Duration {
	if a.PushbackUntil == 0 {
		return 0
	}
	return max(a.PushbackUntil-now, 0)
}
