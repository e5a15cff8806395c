// Package syncutil provides a channel that tells a goroutine to look, however often it is told.
package syncutil

// Signal holds at most one signal until somebody receives it.
type Signal chan struct{}

// NewSignal returns an empty Signal.
func NewSignal() Signal { return make(Signal, 1) }

// Give leaves a signal, unless there is one already. It never blocks.
func (s Signal) Give() {
	select {
	case s <- struct{}{}:
	default:
	}
}
