//go:build linux

package main

import (
	"context"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"
)

const (
	usualJobRate = 4   // calls per second
	floodRate    = 120 // about twice what the leaves can serve under their quota

	floodSignal = syscall.SIGUSR1
)

// runJob reads random keys until ctx ends, whether or not earlier calls have returned. It begins to
// flood when the process gets floodSignal, and calls ready as soon as it listens for that.
func runJob(ctx context.Context, next dependency, deadline time.Duration, ready func() error) error {
	flood := make(chan os.Signal, 1)
	signal.Notify(flood, floodSignal)
	if err := ready(); err != nil {
		return err
	}
	ticker := time.NewTicker(time.Second / usualJobRate)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-flood:
			ticker.Reset(time.Second / floodRate)
		case <-ticker.C:
			go func() {
				ctx, cancel := context.WithTimeout(ctx, deadline)
				defer cancel()
				_ = next(ctx, readMethod, rand.Int64N(keyCount)) // The group reports the failures.
			}()
		}
	}
}
