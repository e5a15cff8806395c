package upstream

// RoutingWatcher is notified after each change of the routing overrides for a service's endpoints,
// on the goroutine that publishes advice.
type RoutingWatcher interface{ Rerouted() }

// WatchRouting notifies w until the owner is closed.
func (o *Owner) WatchRouting(w RoutingWatcher) {
	o.service.mu.Lock()
	defer o.service.mu.Unlock()
	o.watcher = w
}

func (s *Service) rerouted() {
	var all []RoutingWatcher
	s.mu.Lock()
	for o := range s.owners.All() {
		if o.watcher != nil {
			all = append(all, o.watcher)
		}
	}
	s.mu.Unlock()
	for _, w := range all {
		w.Rerouted()
	}
}
