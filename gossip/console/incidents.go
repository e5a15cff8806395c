package console

import (
	"net/http"
	"slices"

	"github.com/murmuration-go/murmuration/gossip"
)

// incidents serves the finished incidents and, on request, the ongoing ones.
func (h *handler) incidents(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	all := h.c.Incidents()
	if q.Get("ongoing") == "true" || q.Has("id") {
		all = append(h.c.OngoingIncidents(), all...)
	}
	if id := q.Get("id"); id != "" {
		all = slices.DeleteFunc(all, func(x gossip.Incident) bool { return x.ID != id })
	} else if q.Get("courses") != "true" {
		for i := range all {
			all[i].Course = nil
		}
	}
	h.json(w, list(all))
}
