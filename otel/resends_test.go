package otel_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

// TestRedirectsAreResends checks that the resend count includes both redirects and retries, as the
// conventions require. The last redirect leads out of the group.
func TestRedirectsAreResends(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer elsewhere.Close()
	var answers []int
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		next := "/next"
		if len(answers) == 1 {
			next = elsewhere.URL
		}
		w.Header().Set("Location", next)
		w.WriteHeader(answers[0])
		answers = answers[1:]
	}))
	defer server.Close()
	h := newHTTPLab(t)
	h.urls = []string{server.URL, server.URL}
	c := h.client(nil)
	for range 2 { // each call begins anew
		answers = []int{503, 302, 503, 302}
		h.get(t.Context(), c, "/")
	}
	var counts []int64
	for _, s := range h.rec.Ended() {
		if s.InstrumentationScope().Name == theirHTTP {
			counts = append(counts, number(s, "http.request.resend_count"))
		}
	}
	if want := []int64{0, 1, 2, 3, 4}; !slices.Equal(counts, append(want, want...)) {
		t.Errorf("requests tell resend_count %v", counts)
	}
}
