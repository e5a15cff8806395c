// Package checklink is the interface between a group's health checks and the member of a cluster.
package checklink

import (
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/monitor"
)

// Cluster is a cluster whose members can share health checks.
type Cluster interface {
	coord.Member
	// Addr returns the address at which the other members reach this one.
	Addr() string
	// CoordHealthChecks makes this member take part in the health checks of a service. The Link is
	// nil if the cluster is closed.
	CoordHealthChecks(service string) Link
}

// Link connects one group to its peers. It is safe for concurrent use.
type Link interface {
	Ranking() healthcheck.Ranking
	Inbox() <-chan *healthcheck.Report
	Send([]healthcheck.Row) // to all peers
	Logger() monitor.Logger
	Close()
}
