// Package container holds values that are zero while all is well, in a word instead of their size.
package container

// Sparse holds a T, and takes memory for it only while it is not zero. The zero Value holds the zero T. A copy shares that memory, so
// only one of the two may be set. It is not safe for concurrent use.
type Sparse[T comparable] struct{ p *T }

// Get returns the value.
func (v Sparse[T]) Get() (x T) {
	if v.p != nil {
		x = *v.p
	}
	return x
}

// Set replaces the value. It allocates only if that was zero before.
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
