package compat

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

// The machine counts as too busy if this process or a member's gossip was delayed this much.
const (
	tooLate     = time.Second
	tooManyLost = 8 // ticks of 250 ms that a member had to skip
)

// busyReason describes how the machine failed to keep up. It returns "" if the machine kept up.
func busyReason(lag command.Lag, members []*member) string {
	if lag.Max > tooLate {
		return fmt.Sprintf("the test waited %v for the CPU", lag.Max)
	}
	for _, m := range members {
		if lost := m.latest().Health.LostTicks; lost >= tooManyLost {
			return fmt.Sprintf("%s could not do its part of the gossip %d times", m.name, lost)
		}
	}
	return ""
}
