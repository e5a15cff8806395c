package combinations

import (
	"math/rand/v2"
	"time"
)

const ms = time.Millisecond

// dice is a source of random choices for one goroutine.
type dice struct{ *rand.Rand }

func newDice(seed, stream uint64) dice { return dice{rand.New(rand.NewPCG(seed, stream))} }

// fork returns dice for another goroutine.
func (d dice) fork() dice { return newDice(d.Uint64(), d.Uint64()) }

func (d dice) chance(p float64) bool { return d.Float64() < p }

// instant returns a time up to limit. Its steps are 10 ms, so that many things happen at once.
func (d dice) instant(limit time.Duration) time.Duration {
	const step = 10 * ms
	steps := d.Int64N(int64(limit/step) + 1)
	return time.Duration(steps) * step
}

// pick returns one of the values. A value that is listed twice is twice as likely.
func pick[T any](d dice, values ...T) T { return values[d.IntN(len(values))] }

// maybe returns one of the values with the probability p, and otherwise the zero value.
func maybe[T any](d dice, p float64, values ...T) T {
	if d.chance(p) {
		return pick(d, values...)
	}
	var zero T
	return zero
}
