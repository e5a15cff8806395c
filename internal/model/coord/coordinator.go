package coord

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Coordinator is a Service that also shares outages and explains its decisions.
type Coordinator interface {
	// Outage reports whether the shared circuit breakers of all endpoints are open, and since when.
	Outage() (since time.Duration, down bool)

	// Attempted reports an attempt of retry.Do, unless a breaker reports the attempts of the service.
	Attempted(Attempt)

	// GaveUp reports that a call of retry.Do has failed, unless a group reports the calls of the service.
	GaveUp(sent bool)

	// Explain returns the source of the restriction on retries to the endpoint, and its evidence.
	// An empty name stands for any endpoint.
	Explain(endpoint string) inspect.Decision
}

// CoordinatorOf returns s as a Coordinator, or one that shares nothing.
func CoordinatorOf(s Service) Coordinator {
	if c, ok := s.(Coordinator); ok {
		return c
	}
	return noCluster{}
}

func (noCluster) Outage() (time.Duration, bool)   { return 0, false }
func (noCluster) Attempted(Attempt)               {}
func (noCluster) GaveUp(bool)                     {}
func (noCluster) Explain(string) inspect.Decision { return inspect.Decision{} }

// Attempt is an attempt of retry.Do that has ended.
type Attempt struct {
	Number           int
	Failed, TimedOut bool
	Took, Timeout    time.Duration
	Pushback         time.Duration // delay that the server has requested (pushback)
}
