package sim

// List adds an endpoint to the member's service discovery, or removes it. Initially all endpoints
// are listed, except those with ServerConfig.Unlisted.
func (w *World) List(m *Member, service, endpoint int, listed bool) {
	s := w.services[service]
	w.Tracef("%s lists %s/%s: %v", m.Name, s.Name, s.Servers[endpoint].Name, listed)
	m.missing[service] &^= 1 << endpoint
	if !listed {
		m.missing[service] |= 1 << endpoint
	}
	m.tables[service] = m.table(s)
	if m.node != nil {
		for i, ep := range m.eps[service] {
			m.locate(ep, s, i)
		}
	}
}

// unlisted returns a bit set of the endpoints that a starting member does not discover.
func (s *Service) unlisted() (missing uint64) {
	for i, server := range s.Servers {
		if server.Unlisted {
			missing |= 1 << i
		}
	}
	return missing
}
