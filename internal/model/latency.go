package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Speed is the latency of an endpoint's successful attempts. The zero Speed means that the latency
// is unknown.
type Speed struct {
	Lately  time.Duration `json:"lately"`  // recent latency: in the last half second with successes
	Usually time.Duration `json:"usually"` // baseline latency, while the endpoint is healthy
}

// Unusual reports whether the recent latency is more than 1.5 times the baseline.
func (s Speed) Unusual() bool { return s.Usually > 0 && 2*s.Lately > 3*s.Usually }

// String describes both latencies in words.
func (s Speed) String() string {
	return fmt.Sprintf("successes take %s, usually %s", inspect.FormatDuration(s.Lately), inspect.FormatDuration(s.Usually))
}
