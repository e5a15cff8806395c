package container

// Sparse holds a T, but takes only one word of memory while the value is zero. It is for values
// that are zero in a healthy process. The zero Sparse holds the zero T. Copies share their memory,
// so only one of them may be set. It is not safe for concurrent use.
type Sparse[T comparable] struct{ p *T }

// Get returns the value.
func (v Sparse[T]) Get() (x T) {
	if v.p != nil {
		x = *v.p
	}
	return x
}

// Set replaces the value. It allocates only if the old value was zero.
func (v *Sparse[T]) Set(x T) {
	switch zero := *new(T); {
	case x == zero:
		v.p = nil
	case v.p == nil:
		v.p = new(x)
	default:
		*v.p = x
	}
}
