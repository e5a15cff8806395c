package sim

import "github.com/murmuration-go/murmuration/internal/upstream"

// beginStandalone sets up the endpoints of a client that has no cluster, and returns their service.
func (c *libraryClient) beginStandalone() *upstream.Service {
	s := c.m.w.services[c.env.service]
	shared := upstream.NewStandalone(s.Name)
	for i, server := range s.Servers {
		c.eps = append(c.eps, shared.Endpoint(server.Name))
		c.m.locate(c.eps[i], s, i)
	}
	return shared
}
