package upstream

import (
	"slices"
	"sync"
)

// watchers are functions to be called on some event.
type watchers struct {
	mu  sync.Mutex
	all []*func()
}

// WatchRouting calls f after each change of the routing overrides for the service's endpoints,
// until stop is called. f runs on the goroutine that publishes advice.
func (s *Service) WatchRouting(f func()) (stop func()) {
	w := &s.routing
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = append(w.all, &f)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.all = slices.DeleteFunc(w.all, func(o *func()) bool { return o == &f })
	}
}

func (s *Service) rerouted() {
	s.routing.mu.Lock()
	all := slices.Clone(s.routing.all)
	s.routing.mu.Unlock()
	for _, f := range all {
		(*f)()
	}
}
