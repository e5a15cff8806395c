package upstream

import "slices"

// RoutingWatcher is notified after each change of the routing overrides for a service's endpoints,
// on the goroutine that publishes advice. Its values must be comparable.
type RoutingWatcher interface{ Rerouted() }

// WatchRouting notifies w until UnwatchRouting is called.
func (s *Service) WatchRouting(w RoutingWatcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watchers = append(s.watchers, w)
}

// UnwatchRouting ends the notifications of w, if it gets any.
func (s *Service) UnwatchRouting(w RoutingWatcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watchers = slices.DeleteFunc(s.watchers, func(other RoutingWatcher) bool { return other == w })
}

func (s *Service) rerouted() {
	s.mu.Lock()
	all := slices.Clone(s.watchers)
	s.mu.Unlock()
	for _, w := range all {
		w.Rerouted()
	}
}
