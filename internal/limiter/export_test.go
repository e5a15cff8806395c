package limiter

// Memory returns for how many calls there is memory.
func (w *Window) Memory() int { return cap(w.open) }
