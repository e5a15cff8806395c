package monitor

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

const AloneFor = aloneFor

func (w *Watcher) TellTrouble(now time.Duration, e *Endpoint, a *model.Advice) {
	w.tellTrouble(now, e, a)
}
func (w *Watcher) TellAvoided(now time.Duration, e *Endpoint) { w.tellAvoided(now, e) }
func (w *Watcher) TellBecause(now time.Duration, e *Endpoint) { w.tellBecause(now, e) }
func (w *Watcher) Blamed() int                                { return len(w.because) }
func (s *Service) Ails() bool                                 { return s.ailment != nil }
func (e *Endpoint) Ails() bool                                { return e.past != nil }
