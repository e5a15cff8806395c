// Package quorum keeps any single member from deciding for the cluster. It selects three
// aggregators for each service by rendezvous hashing, and provides the quorum-of-two rules: the
// second largest of several reported values applies, because two members report at least that much,
// and an event counts once two members have witnessed it.
package quorum

import "cmp"

// Largest keeps the two largest of the values that it is given. The zero Largest holds two zeros.
type Largest[T cmp.Ordered] struct{ First, Second T }

// AtLeast returns a Largest that ignores values below least.
func AtLeast[T cmp.Ordered](least T) Largest[T] { return Largest[T]{least, least} }

// Add records a value.
func (l *Largest[T]) Add(x T) {
	switch {
	case x > l.First:
		l.First, l.Second = x, l.First
	case x > l.Second:
		l.Second = x
	}
}
