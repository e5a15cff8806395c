package sim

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

// Ejects implements Ejector.
func (c *libraryClient) Ejects(at int) bool { return c.EjectedShare(at) > 0 }
