package console

import (
	"net/http"
	"slices"

	"github.com/murmuration-go/murmuration/gossip"
)

// incidents serves the finished incidents and, on request, the ongoing ones. It sorts the finished ones
// by their start. The member keeps them in the order of their ends, so that a long one is not evicted early.
func (h *handler) incidents(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	all := h.c.Incidents()
	slices.SortStableFunc(all, func(a, b gossip.Incident) int { return b.Began.Compare(a.Began) })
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
