package sim

import "github.com/murmuration-go/murmuration/internal/board"

// beginAlone begins the client of a process without a cluster.
func (c *ours) beginAlone() *board.Service {
	s := c.m.w.services[c.env.service]
	shared := board.NewAlone(s.Name)
	for i, server := range s.Servers {
		c.eps = append(c.eps, shared.Endpoint(server.Name))
		c.m.locate(c.eps[i], s, i)
	}
	return shared
}
