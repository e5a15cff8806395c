package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
)

// A fault replaces the response to a valid request.
type fault struct {
	name    string
	respond http.HandlerFunc
}

var faults = []fault{
	{"none", stream("primary")},
	{"rate limit (429)", reject(429)},
	{"overloaded (529)", reject(529)},
	{"no credit (402)", reject(402)},
	{"revoked key (401)", reject(401)},
	{"no first event", staySilent},
}

// standIn starts a provider that serves one path and query, and accepts one key.
func standIn(uri, key string, respond http.HandlerFunc) *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch {
		case r.RequestURI != uri:
			reject(404)(w, r)
		case r.Header.Get("Authorization") != "Bearer "+key:
			reject(401)(w, r)
		default:
			respond(w, r)
		}
	}))
}

func stream(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for _, letter := range text {
			fmt.Fprintf(w, `data: {"choices":[{"delta":{"content":"%c"}}]}`+"\n\n", letter)
			w.(http.Flusher).Flush()
		}
		fmt.Fprint(w, "data: [DONE]\n\n")
	}
}

func reject(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, `{"error":{"message":"rejected"}}`, code) }
}

func staySilent(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.(http.Flusher).Flush()
	<-r.Context().Done()
}
