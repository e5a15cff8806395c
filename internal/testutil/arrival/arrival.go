// Package arrival paces the calls of a test. Its iterators sleep until the next call is due. The
// body of the loop runs on the caller's goroutine, so it can draw reproducible random numbers, and
// it starts a goroutine if the load is to be open-loop.
package arrival

import (
	"context"
	"iter"
	"math"
	"time"
)

// Forever is the length of a process that ends only with its context.
const Forever time.Duration = math.MaxInt64

// Poisson yields the time since its start at each event of a Poisson process with the given rate per
// second. It ends after length, or when ctx ends. exp is the ExpFloat64 of a random generator.
func Poisson(ctx context.Context, exp func() float64, rate float64, length time.Duration) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) {
		start := time.Now()
		for {
			gap := time.Duration(exp() / rate * float64(time.Second))
			select {
			case <-time.After(min(gap, length-time.Since(start))):
			case <-ctx.Done():
			}
			at := time.Since(start)
			if at >= length || ctx.Err() != nil {
				return
			}
			if !yield(at) {
				return
			}
		}
	}
}

// Every yields the numbers of length/interval calls, from 0. Each call begins one interval after the
// previous one began, or as soon as the body of the loop has returned if that is later.
func Every(interval, length time.Duration) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range int(length / interval) {
			next := time.Now().Add(interval)
			if !yield(i) {
				return
			}
			time.Sleep(time.Until(next))
		}
	}
}
