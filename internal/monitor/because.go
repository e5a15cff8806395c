package monitor

import (
	"log/slog"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// blamed is a service whose failed answers name another one. All of its endpoints have one line in the log.
type blamed struct{ service, because string }

// itself is what the log says of an endpoint that says that none of its own calls failed.
const itself = "own"

// tellBecause logs when the answers of a service begin to say that they fail for another one, and when that is over. That
// may be so while nothing restricts the service, since it is not to blame.
func (w *Watcher) tellBecause(now time.Duration, e *Endpoint) {
	service := e.Service.Name()
	if b := model.Most(e.Because(now)); b.Certain() && b.Services != "" {
		k := blamed{service, b.Services}
		switch t := w.because[k]; {
		case t != nil:
			t.last = now
		case w.blames.Allow():
			if w.because == nil {
				w.because = map[blamed]*period{}
			}
			w.because[k] = &period{told: true, since: now, last: now}
			w.log(slog.LevelDebug, "a service fails because of a downstream dependency; check that first",
				e.attrs(slog.String("because", b.Services), slog.Uint64("named", b.Named), slog.Uint64("answered", b.Answered))...)
		}
	}
	for k, t := range w.because {
		if k.service == service && t.over(now) {
			delete(w.because, k)
			w.log(slog.LevelDebug, "a service no longer reports that a downstream dependency fails",
				slog.String("service", service), slog.String("because", k.because), t.after())
		}
	}
}

// becauseOf returns a log attribute with what the endpoint's answers name, if they agree.
func becauseOf(now time.Duration, e *Endpoint) []slog.Attr {
	b := model.Most(e.Because(now))
	switch {
	case !b.Certain():
		return nil
	case b.Services == "":
		b.Services = itself
	}
	return []slog.Attr{slog.String("because", b.Services)}
}
