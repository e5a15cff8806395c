// Package peerlink is the interface between an active/passive group and the member of a cluster.
package peerlink

import (
	"github.com/murmuration-go/murmuration/internal/cluster/switchover"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/monitor"
)

// Cluster is a cluster whose members can agree on an active endpoint.
type Cluster interface {
	coord.Member
	// CoordSwitchover makes this member take part in the switchover of a service. The Link is nil
	// if the cluster is closed.
	CoordSwitchover(service string) (Link, error)
}

// Link connects one group to its peers. It is safe for concurrent use.
type Link interface {
	Self() string
	Program() string
	// Searching reports whether Peers may be empty only because the member is still joining.
	Searching() bool
	Peers() *switchover.Peers // returns the same pointer as long as nothing changes
	// Siblings reports whether this process has another group for the service, which receives the
	// messages to Self.
	Siblings() bool
	Inbox() <-chan *switchover.Message
	Send(switchover.Send)
	Orders(endpoint string) model.Overrides
	Publish(model.Active) // for the console and the metrics
	ReportOtherPorts()    // makes switchover.OtherPorts visible to murmurctl check
	Logger() monitor.Logger
	Close()
}
