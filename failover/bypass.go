package failover

// setCheckFailing records whether the endpoint fails its health check.
func (s *endpointStats) setCheckFailing(failing bool) { s.checkFailing.Store(failing) }
