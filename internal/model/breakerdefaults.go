package model

import "time"

// The defaults of breaker.Config. They are in this package because the simulator's breakers
// need them and must not import package breaker.
const (
	DefaultBreakerWindow       = 10 * time.Second
	DefaultOpenTimeout         = 10 * time.Second
	DefaultMinRequests         = 20
	DefaultFailureRatio        = .8
	DefaultConsecutiveFailures = 10
)
