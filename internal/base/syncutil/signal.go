package syncutil

// Signal is a channel that wakes a goroutine. It holds at most one notification until that is
// received.
type Signal chan struct{}

// NewSignal returns an empty Signal.
func NewSignal() Signal { return make(Signal, 1) }

// Notify sends a notification, unless one is pending. It never blocks.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}
