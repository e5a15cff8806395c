package main

import (
	"errors"
	"fmt"
	"time"
)

// settings are the values of the flags, and the network.
type settings struct {
	members  int
	duration time.Duration
	stallAt  time.Duration
	stall    time.Duration
	open     time.Duration // open period of the strategy withShortBreaker
	capacity float64
	load     float64 // share of the capacity
	seed     uint64
	chaos    []string
	network  network

	withAttemptTimeout bool // Murmuration has the attempt timeout of the other strategies
}

// traffic is how long new calls are made. The rest of the duration is left for the
// last calls to finish their attempts.
func (s settings) traffic() time.Duration { return s.duration - 5*time.Second }

func (s settings) check() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if s.members < 1 || s.members > 200 {
		bad("-members is %d; it must be from 1 to 200", s.members)
	}
	if s.stall <= 0 {
		bad("-stall is %v; it must be above 0", s.stall)
	}
	if s.open <= 0 {
		bad("-open is %v; it must be above 0", s.open)
	}
	if least := s.stallAt + s.stall + 11*time.Second; s.duration < least {
		bad("-duration is %v; with a stall of %v that begins at %v it must be at least %v, to show what follows", s.duration, s.stall, s.stallAt, least)
	}
	if !(s.capacity >= 1 && s.capacity <= 5000) {
		bad("-capacity is %v; it must be from 1 to 5000", s.capacity)
	}
	if !(s.load > 0 && s.load <= 2) {
		bad("-load is %v; it must be above 0 and at most 2", s.load)
	}
	return errors.Join(append(errs, checkChaos(s.chaos))...)
}
