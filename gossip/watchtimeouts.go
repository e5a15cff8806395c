package gossip

import (
	"github.com/murmuration-go/murmuration/internal/hub"
)

// timeouts fills in what Health says about timeouts.
func (w *watcher) timeouts(k *known, h *Health) {
	for _, s := range k.used.All() {
		if m := s.svc.Timing().Misfit(); m != (hub.Misfit{}) && len(h.TimeoutFaults) < mostShown {
			h.TimeoutFaults = append(h.TimeoutFaults, TimeoutFault{Service: s.name, AttemptTimeout: m.Timeout, CallersWait: m.Waits, AnswersTake: m.Takes})
		}
	}
}
