package sim

import "github.com/murmuration-go/murmuration/internal/upstream"

// beginAlone begins the client of a process without a cluster.
func (c *ours) beginAlone() *upstream.Service {
	s := c.m.w.services[c.env.service]
	shared := upstream.NewAlone(s.Name)
	for i, server := range s.Servers {
		c.eps = append(c.eps, shared.Endpoint(server.Name))
		c.m.locate(c.eps[i], s, i)
	}
	return shared
}
