package clustertest

import (
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// WithAdvice calls look while the given advice, by endpoint, is in force. If the member has
// published advice of its own in the meantime, WithAdvice publishes the given advice again and
// repeats the call.
func WithAdvice(s *upstream.Service, all map[string]model.Advice, look func()) {
	for held := false; !held; {
		for endpoint, a := range all {
			s.Endpoint(endpoint).Publish(a)
		}
		look()
		held = true
		for endpoint, a := range all {
			is := s.Endpoint(endpoint).Advice()
			held = held && is.Mode == a.Mode && is.PushbackUntil == a.PushbackUntil && is.Eject == a.Eject
		}
	}
}
