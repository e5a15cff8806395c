// Package peerlink is the interface between an active/passive group and the member of a cluster.
package peerlink

import (
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/switchover"
	"github.com/murmuration-go/murmuration/internal/watch"
)

// Cluster is a cluster whose members can agree on an active endpoint.
type Cluster interface {
	// CoordSwitchover makes this member take part for a service. The Link is nil if the cluster is closed.
	CoordSwitchover(service string) (Link, error)
}

// Link connects one group to its peers. It is safe for concurrent use.
type Link interface {
	Self() string
	Peers() *switchover.Peers // returns the same pointer as long as nothing changes
	Siblings() bool           // this process has another group for the service, to which messages to Self go
	Inbox() <-chan *switchover.Message
	Send(switchover.Send)
	Orders(endpoint string) facts.Orders
	Publish(facts.Active) // for the console and the metrics
	Logger() watch.Logger
	Close()
}
