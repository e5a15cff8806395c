// Package quorum has the rule by which no member decides alone: of what several say, the second largest
// value counts, because two of them say at least that much.
package quorum

import "cmp"

// Largest keeps the two largest of the values that it is given. The zero Largest holds two zeros.
type Largest[T cmp.Ordered] struct{ First, Second T }

// AtLeast returns a Largest for which smaller values than least do not count.
func AtLeast[T cmp.Ordered](least T) Largest[T] { return Largest[T]{least, least} }

// Add takes in a value.
func (l *Largest[T]) Add(x T) {
	switch {
	case x > l.First:
		l.First, l.Second = x, l.First
	case x > l.Second:
		l.Second = x
	}
}
