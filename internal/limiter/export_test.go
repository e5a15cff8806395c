package limiter

// Memory returns the capacity of the request queue.
func (l *Limiter) Memory() int { return cap(l.queue) }
