package console

import (
	"fmt"
	"net/http"
	"sync"
	"time"
)

const (
	maxViewers   = 16
	writeTimeout = 5 * time.Second // for one event, or one chunk of a large response
)

// streamPreamble is sent immediately, so that the browser sees the connection as open. It has a
// comment and the browser's reconnection delay in milliseconds.
const streamPreamble = ": murmuration\nretry: 2000\n\n"

// stream sends the shared snapshots as server-sent events. It runs on the goroutine of the viewer's
// request, so a slow viewer does not delay other viewers. There is an event every second, so the
// stream needs no separate heartbeat.
func (h *handler) stream(w http.ResponseWriter, r *http.Request) {
	if !h.addViewer() {
		h.log.Warn("console: a viewer gets no live updates, because there are too many viewers; a browser polls instead", "viewers", maxViewers)
		w.Header().Set("Retry-After", "10")
		http.Error(w, fmt.Sprintf("this console already has %d viewers, which is its limit; close one, or read api/v1/snapshot", maxViewers), http.StatusServiceUnavailable)
		return
	}
	defer h.removeViewer()
	rc := http.NewResponseController(w)
	send := func(b []byte) error {
		_ = rc.SetWriteDeadline(time.Now().Add(writeTimeout)) // if w does not support it, the server's WriteTimeout applies
		if _, err := w.Write(b); err != nil {
			return err
		}
		return rc.Flush()
	}
	_ = rc.SetReadDeadline(time.Time{}) // the server's ReadTimeout would end the stream
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no")
	if r.Method == http.MethodHead {
		return
	}
	if err := rc.Flush(); err != nil {
		http.Error(w, "events cannot be streamed: the middleware around this handler does not support flushing; read api/v1/snapshot", http.StatusNotImplemented)
		return
	}
	ending := h.shutdownSignal(r)
	timer := time.NewTimer(0)
	defer timer.Stop()
	err := send([]byte(streamPreamble))
	for seen := uint64(0); err == nil; {
		select {
		case <-r.Context().Done():
			return
		case <-ending:
			return
		case <-timer.C:
		}
		var s *encodedSnapshot
		if s, err = h.snapshots.get(); err != nil {
			break
		}
		if s.seq != seen {
			seen = s.seq
			err = send(s.event)
		}
		timer.Reset(time.Until(s.at.Add(snapshotInterval)))
	}
	if r.Context().Err() == nil {
		h.log.Warn("console: live updates to a viewer were interrupted; a browser reconnects by itself", "error", err)
	}
}

// addViewer counts a new viewer. It returns false if there are already maxViewers.
func (h *handler) addViewer() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.viewers >= maxViewers {
		return false
	}
	h.viewers++
	return true
}

func (h *handler) removeViewer() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.viewers--
}

// shutdownSignal returns a channel that is closed when the request's server shuts down. Without it
// Shutdown would wait for the streams, because it does not cancel the contexts of requests.
func (h *handler) shutdownSignal(r *http.Request) <-chan struct{} {
	s, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	if s == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	end := h.shutdowns[s]
	if end == nil {
		end = make(chan struct{})
		h.shutdowns[s] = end
		s.RegisterOnShutdown(sync.OnceFunc(func() { close(end) }))
	}
	return end
}
