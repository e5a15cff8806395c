package failover

import (
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/monitor"
)

// loggingMember is a member that has a logger.
type loggingMember interface {
	coord.Member
	CoordLogger() monitor.Logger
}

// logger returns the logger of the cluster, or else that of the group, which may be nil.
func (g *Group) logger() Logger {
	c := g.current()
	if member, ok := coord.As[loggingMember](c.Cluster); ok && g.standalone == nil {
		return member.CoordLogger()
	}
	return c.listeners().Log
}
