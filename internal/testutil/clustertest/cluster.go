// Package clustertest has helpers for tests that need a cluster: Cluster, whose advice the test
// publishes itself, and Poll, which waits for a condition. Its subpackage live starts real members.
package clustertest

import (
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Cluster is an upstream.Cluster with a single service, whose advice the test publishes itself.
type Cluster struct{ Service *upstream.Service }

// Of returns a Cluster with the given service.
func Of(s *upstream.Service) Cluster { return Cluster{s} }

// CoordService returns the service of the Cluster for every name.
func (c Cluster) CoordService(string) coord.Service { return c.Service }
