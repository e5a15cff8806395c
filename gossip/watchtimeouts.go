package gossip

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/hub"
	"github.com/murmuration-go/murmuration/internal/watch"
)

// TimeoutFault is a service whose AttemptTimeout does not suit. It does no harm while the service is well.
type TimeoutFault struct {
	Service        string        `json:"service"`
	AttemptTimeout time.Duration `json:"attempt_timeout"`

	// CallersWait is set if the timeout is too long for the callers: half of them leave less time than that for an
	// attempt. If one hangs, no time is left for another.
	CallersWait time.Duration `json:"callers_wait,omitempty"`

	// AnswersTake is set if the timeout is too short for the service: one answer in twenty takes longer than that, so
	// about one in a hundred is cut off that would have come.
	AnswersTake time.Duration `json:"answers_take,omitempty"`
}

func (f *TimeoutFault) String() string { return watch.Misfit(f.AnswersTake, f.CallersWait) }

// timeouts fills in what Health says about timeouts.
func (w *watcher) timeouts(k *known, h *Health) {
	for _, s := range k.order {
		if m := s.svc.Timing().Misfit(); m != (hub.Misfit{}) && len(h.TimeoutFaults) < mostShown {
			h.TimeoutFaults = append(h.TimeoutFaults, TimeoutFault{Service: s.name, AttemptTimeout: m.Timeout, CallersWait: m.Waits, AnswersTake: m.Takes})
		}
	}
}
