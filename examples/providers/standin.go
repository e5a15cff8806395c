package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

const (
	tokensPerAnswer = 100
	answerTime      = 2 * firstTokenTimeout
)

// protocol describes a provider's API.
type protocol struct {
	name, path, model, key string

	limitHeaders func(h http.Header, limit, left int, reset time.Duration)
	first, last  string // events
	text         string // the format of an event with text
}

var openaiProtocol = protocol{
	name: "openai", path: "/chat/completions", model: "gpt-example", key: "key-1",
	limitHeaders: func(h http.Header, limit, left int, reset time.Duration) {
		h.Set("X-RateLimit-Limit-Tokens", fmt.Sprint(limit))
		h.Set("X-RateLimit-Remaining-Tokens", fmt.Sprint(left))
		h.Set("X-RateLimit-Reset-Tokens", reset.String())
	},
	first: `data: {"choices":[{"delta":{"role":"assistant"}}]}`,
	text:  `data: {"choices":[{"delta":{"content":"%c"}}]}`,
	last:  fmt.Sprintf(`data: {"choices":[],"usage":{"total_tokens":%d}}`+"\n\ndata: [DONE]", tokensPerAnswer),
}

var anthropicProtocol = protocol{
	name: "anthropic", path: "/v1/messages", model: "claude-example", key: "key-2",
	limitHeaders: func(h http.Header, limit, left int, reset time.Duration) {
		h.Set("Anthropic-RateLimit-Tokens-Limit", fmt.Sprint(limit))
		h.Set("Anthropic-RateLimit-Tokens-Remaining", fmt.Sprint(left))
		h.Set("Anthropic-RateLimit-Tokens-Reset", time.Now().Add(reset).Format(time.RFC3339))
	},
	first: "event: message_start\n" + `data: {"type":"message_start","message":{}}`,
	text:  "event: content_block_delta\n" + `data: {"type":"content_block_delta","delta":{"type":"text_delta","text":"%c"}}`,
	last:  "event: message_delta\n" + fmt.Sprintf(`data: {"type":"message_delta","usage":{"output_tokens":%d}}`, tokensPerAnswer),
}

// standIn is a provider that answers with its name, and limits the tokens per minute.
type standIn struct {
	protocol
	status int  // if it is not 0, all requests get it
	hangs  bool // no answer gets past its first event

	mu       sync.Mutex // A rate.Limiter exceeds its limit if timestamps reach it out of order.
	account  *rate.Limiter
	rejected atomic.Int64 // requests over the limit
}

func newStandIn(p protocol, tokensPerMinute int) *standIn {
	return &standIn{protocol: p, account: rate.NewLimiter(rate.Limit(tokensPerMinute)/60, tokensPerMinute)}
}

func (s *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status := s.check(r)
	if status == http.StatusOK {
		status = s.charge(w.Header())
	}
	if status != http.StatusOK {
		http.Error(w, `{"error":{"message":"rejected"}}`, status)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	send := func(event string) {
		fmt.Fprint(w, event+"\n\n")
		w.(http.Flusher).Flush()
	}
	send(s.first)
	if s.hangs {
		<-r.Context().Done()
		return
	}
	for _, letter := range s.name {
		send(fmt.Sprintf(s.text, letter))
		time.Sleep(answerTime / time.Duration(len(s.name)))
	}
	send(s.last)
}

// check returns the status for a request, apart from the token limit.
func (s *standIn) check(r *http.Request) int {
	var body struct{ Model string }
	switch err := json.NewDecoder(r.Body).Decode(&body); {
	case err != nil:
		return http.StatusBadRequest
	case r.URL.Path != s.path, body.Model != s.model:
		return http.StatusNotFound
	case r.Header.Get("Authorization") != "Bearer "+s.key:
		return http.StatusUnauthorized
	case s.status != 0:
		return s.status
	}
	return http.StatusOK
}

// charge counts the tokens of an answer, sets the rate limit headers, and returns the status.
func (s *standIn) charge(h http.Header) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	allowed := s.account.AllowN(time.Now(), tokensPerAnswer)
	limit, left := s.account.Burst(), int(s.account.Tokens())
	s.limitHeaders(h, limit, left, time.Minute*time.Duration(limit-left)/time.Duration(limit))
	if !allowed {
		s.rejected.Add(1)
		return http.StatusTooManyRequests
	}
	return http.StatusOK
}
