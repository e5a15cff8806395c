package monitor

import (
	"log/slog"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// dependencyKey identifies a service and the cause chain that its failed responses report. All
// endpoints of the service share one log line for it.
type dependencyKey struct{ service, chain string }

// ownFailure is the logged cause of an endpoint which reports that none of its own calls failed.
const ownFailure = "own"

// logDependency logs when a service's responses begin to report a failing downstream dependency,
// and when they stop. This can happen while the service is unrestricted, because those failures are
// not counted against it.
func (w *Watcher) logDependency(now time.Duration, e *Endpoint) {
	service := e.Service.Name()
	if b := model.MostBlamed(e.Causes(now)); b.Certain() && b.Services != "" {
		k := dependencyKey{service, b.Services}
		switch t := w.dependencies[k]; {
		case t != nil:
			t.last = now
		case w.dependencyLimit.Allow():
			if w.dependencies == nil {
				w.dependencies = map[dependencyKey]*logPeriod{}
			}
			w.dependencies[k] = &logPeriod{logged: true, since: now, last: now}
			w.log(slog.LevelDebug, "a service fails because of a downstream dependency; check that first",
				e.attrs(slog.String("because", b.Services), slog.Uint64("named", b.Named), slog.Uint64("answered", b.Answered))...)
		}
	}
	for k, t := range w.dependencies {
		if k.service != service {
			continue
		}
		if t.expire(now) {
			delete(w.dependencies, k)
			w.log(slog.LevelDebug, "a service no longer reports that a downstream dependency fails",
				slog.String("service", service), slog.String("because", k.chain), t.durationAttr())
		}
	}
}

// causeAttrs returns a log attribute with the cause that the endpoint's failed responses report, if
// enough of them agree.
func causeAttrs(now time.Duration, e *Endpoint) []slog.Attr {
	b := model.MostBlamed(e.Causes(now))
	switch {
	case !b.Certain():
		return nil
	case b.Services == "":
		b.Services = ownFailure
	}
	return []slog.Attr{slog.String("because", b.Services)}
}
