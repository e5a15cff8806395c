package coord

// Member is the implementation behind a *gossip.Cluster. Each feature that needs more than
// CoordService declares an interface that embeds Member, and gets it from As. The feature thus adds
// nothing to the public API, and only programs that use it link its types.
type Member interface {
	// Closed reports whether the member has shut down.
	Closed() bool
}

// Unwrap returns the Member behind c if c is or embeds a *gossip.Cluster, and otherwise c itself.
// Package gossip sets it, in programs that link that package.
var Unwrap = func(c Cluster) any { return c }

// As returns the member behind c as a T. It reports false if c is no cluster or lacks that feature.
func As[T Member](c Cluster) (member T, ok bool) {
	if Present(c) {
		member, ok = Unwrap(c).(T)
	}
	return member, ok
}
