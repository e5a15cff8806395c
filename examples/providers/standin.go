package main

import (
	"cmp"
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

	limitHeaders         func(h http.Header, limit, left int, reset time.Duration)
	first, last, failure string // events
	text                 string // the format of an event with text
}

var openaiProtocol = protocol{
	name: "openai", path: "/chat/completions", model: "gpt-example", key: "key-1",
	limitHeaders: func(h http.Header, limit, left int, reset time.Duration) {
		h.Set("X-RateLimit-Limit-Tokens", fmt.Sprint(limit))
		h.Set("X-RateLimit-Remaining-Tokens", fmt.Sprint(left))
		h.Set("X-RateLimit-Reset-Tokens", reset.String())
	},
	first:   `data: {"choices":[{"delta":{"role":"assistant","content":"","refusal":null}}]}`,
	failure: `data: {"error":{"type":"server_error","message":"overloaded"}}`,
	text:    `data: {"choices":[{"delta":{"content":"%c"}}]}`,
	last:    fmt.Sprintf(`data: {"choices":[],"usage":{"total_tokens":%d}}`+"\n\ndata: [DONE]", tokensPerAnswer),
}

var anthropicProtocol = protocol{
	name: "anthropic", path: "/v1/messages", model: "claude-example", key: "key-2",
	limitHeaders: func(h http.Header, limit, left int, reset time.Duration) {
		h.Set("Anthropic-RateLimit-Tokens-Limit", fmt.Sprint(limit))
		h.Set("Anthropic-RateLimit-Tokens-Remaining", fmt.Sprint(left))
		h.Set("Anthropic-RateLimit-Tokens-Reset", time.Now().Add(reset).Format(time.RFC3339))
	},
	first: "event: message_start\n" + `data: {"type":"message_start","message":{}}` + "\n\n" +
		"event: content_block_start\n" + `data: {"type":"content_block_start","content_block":{"type":"text","text":""}}`,
	failure: "event: error\n" + `data: {"type":"error","error":{"type":"overloaded_error","message":"overloaded"}}`,
	text:    "event: content_block_delta\n" + `data: {"type":"content_block_delta","delta":{"type":"text_delta","text":"%c"}}`,
	last:    "event: message_delta\n" + fmt.Sprintf(`data: {"type":"message_delta","usage":{"output_tokens":%d}}`, tokensPerAnswer),
}

// ending says how a response ends.
type ending int

const (
	complete ending = iota
	hang
	errorEvent
)

// behaviour says how a stand-in responds. The zero value is a healthy one that sends text.
type behaviour struct {
	status  int    // if it is not 0, requests get it
	spared  int64  // how many requests in a row are spared that status
	content string // the format of an event with content; the default is text
	ending  ending
	after   int // how many events with content precede an ending other than complete
}

// standIn is a provider that answers with its name, and limits the tokens per minute.
type standIn struct {
	protocol
	behaviour
	requests atomic.Int64

	mu       sync.Mutex // A rate.Limiter exceeds its limit if timestamps reach it out of order.
	account  *rate.Limiter
	rejected atomic.Int64 // requests over the limit
}

func newStandIn(p protocol, tokensPerMinute int, b behaviour) *standIn {
	return &standIn{protocol: p, behaviour: b, account: rate.NewLimiter(rate.Limit(tokensPerMinute)/60, tokensPerMinute)}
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
	letters := s.name
	if s.ending != complete {
		letters = letters[:s.after]
	}
	for _, letter := range letters {
		send(fmt.Sprintf(cmp.Or(s.content, s.text), letter))
		time.Sleep(answerTime / time.Duration(len(s.name)))
	}
	switch s.ending {
	case complete:
		send(s.last)
	case hang:
		<-r.Context().Done()
	case errorEvent:
		send(s.failure)
	}
}

// check returns the status for a request, apart from the token limit.
func (s *standIn) check(r *http.Request) int {
	number := s.requests.Add(1)
	var body struct{ Model string }
	switch err := json.NewDecoder(r.Body).Decode(&body); {
	case err != nil:
		return http.StatusBadRequest
	case r.URL.Path != s.path, body.Model != s.model:
		return http.StatusNotFound
	case r.Header.Get("Authorization") != "Bearer "+s.key:
		return http.StatusUnauthorized
	case s.status != 0 && number%(s.spared+1) == 0:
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
