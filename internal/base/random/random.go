// Package random is the library's source of jitter and random choices. Its functions behave like
// those of math/rand/v2, whose global source a test cannot seed. They are safe for concurrent use,
// take no lock, and are not suitable for secrets.
package random

import "math/rand/v2"

// generator has no state besides its source, so goroutines can share it.
var generator = rand.New(runtimeSource{})

type runtimeSource struct{}

func (runtimeSource) Uint64() uint64 { return rand.Uint64() }

// SetSource replaces the source, which must be safe for concurrent use. It is for tests, and may be
// called only while packages are initialized.
func SetSource(s rand.Source) { generator = rand.New(s) }

// Uint32 returns 32 random bits.
func Uint32() uint32 { return generator.Uint32() }

// Uint64 returns 64 random bits.
func Uint64() uint64 { return generator.Uint64() }

// Float64 returns a number in [0, 1).
func Float64() float64 { return generator.Float64() }

// ExpFloat64 returns an exponentially distributed number with a mean of 1.
func ExpFloat64() float64 { return generator.ExpFloat64() }

// N returns a number in [0, n). It panics unless n is positive.
func N[T ~int | ~int64 | ~uint32](n T) T { return T(generator.Int64N(int64(n))) }

// Shuffle puts n elements in a random order.
func Shuffle(n int, swap func(i, j int)) { generator.Shuffle(n, swap) }
