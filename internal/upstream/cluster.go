package upstream

import "github.com/murmuration-go/murmuration/internal/model/coord"

// Cluster is a coord.Cluster.
type Cluster = coord.Cluster

// Resolve returns the member's state for a service, or nil if c is no cluster or the service
// cannot take part.
func Resolve(c Cluster, service string) *Service {
	s, _ := coord.Resolve(c, service).(*Service)
	return s
}

// Keeper is a member that can evict unused services to free their slots for others.
type Keeper interface {
	coord.Member
	// HoldService is CoordService for callers that stop using the service at some time. They
	// then call done; further calls of done do nothing.
	HoldService(name string) (s *Service, done func())
}

// Hold is Resolve for callers that stop using the service at some time. They then call done.
func Hold(c Cluster, service string) (s *Service, done func()) {
	if k, ok := coord.As[Keeper](c); ok {
		return k.HoldService(service)
	}
	return Resolve(c, service), func() {}
}

// Present reports whether c is a cluster, that is, neither nil nor a nil pointer.
func Present(c Cluster) bool { return coord.Present(c) }
