package limiter

// Memory returns the capacity of the request queue.
func (l *Window) Memory() int { return cap(l.queue) }
