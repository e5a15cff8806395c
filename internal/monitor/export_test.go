package monitor

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

const LocalEjectionLogDelay = localEjectionLogDelay

func (w *Watcher) LogRestriction(now time.Duration, e *Endpoint, a *model.Advice) {
	w.logRestriction(now, e, a)
}
func (w *Watcher) LogEjection(now time.Duration, e *Endpoint)   { w.logEjection(now, e) }
func (w *Watcher) LogDependency(now time.Duration, e *Endpoint) { w.logDependency(now, e) }
func (w *Watcher) LoggedDependencies() int                      { return len(w.dependencies) }
func (e *Endpoint) HasHistory() bool                            { return e.history != nil }
