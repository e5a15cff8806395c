package sim

import "github.com/murmuration-go/murmuration/internal/sim/simbreaker"

// Ejector is a Client that ejects outlier endpoints.
type Ejector interface {
	// Ejects reports whether the client currently keeps its first attempts away from an endpoint,
	// except for probes.
	Ejects(endpoint int) bool
}

// Ejects reports whether the member has ejected an endpoint; see Ejector. It returns false if the
// strategy has no outlier detection.
func (m *Member) Ejects(service, endpoint int) bool {
	s, ok := m.clients[service].(Ejector)
	return ok && s.Ejects(endpoint)
}

// Warns reports whether the member would log a warning about an endpoint, because it has ejected
// the endpoint or restricts attempts to it.
func (m *Member) Warns(service, endpoint int) bool {
	if c, ok := m.clients[service].(*libraryClient); ok && c.restricts(endpoint) {
		return true
	}
	return m.Ejects(service, endpoint)
}

// restricts reports whether attempts to an endpoint are restricted by the cluster's advice or the
// local breaker, or were recently refused by the concurrency limit.
func (c *libraryClient) restricts(at int) bool {
	now, adv := c.now(), c.eps[at].Advice()
	return adv.InForce() || c.eps[at].LimiterState(now).AdmitRatio < 1 || c.breakers[at].State(now, adv) == simbreaker.Open
}

// Ejects implements Ejector.
func (c *libraryClient) Ejects(at int) bool { return c.EjectedShare(at) > 0 }
