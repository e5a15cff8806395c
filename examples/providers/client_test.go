package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// trial is what a replica's calls have met.
type trial struct {
	primary, standby *standIn
	answers          map[string]int // of the successful calls, by their text
	parts            int
	errs             []error
}

// try has one replica start a call every half second, on an in-memory network.
func try(t *testing.T, calls int, primary, standby behaviour) *trial {
	tr := &trial{
		primary: newStandIn(openaiProtocol, ampleTokens, primary),
		standby: newStandIn(anthropicProtocol, ampleTokens, standby),
		answers: map[string]int{},
	}
	mux := http.NewServeMux()
	mux.Handle(tr.primary.path, tr.primary)
	mux.Handle(tr.standby.path, tr.standby)
	client := httptest.NewTestServer(t, mux).Client()
	r, err := newReplica(nil, client, "https://openai.example", "https://anthropic.example")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.providers.Close() }()
	var mu sync.Mutex
	var all sync.WaitGroup
	for range calls {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			text, parts := "", 0
			err := r.ask(ctx, "Who are you?", func(p part) { text, parts = text+p.text, parts+1 })
			mu.Lock()
			defer mu.Unlock()
			tr.parts += parts
			if err != nil {
				tr.errs = append(tr.errs, err)
				return
			}
			tr.answers[text]++
		})
		time.Sleep(500 * time.Millisecond)
	}
	all.Wait()
	return tr
}

func TestNoCallIsLostBeforeTheFirstToken(t *testing.T) {
	cases := map[string]behaviour{"an error event": {ending: errorEvent}, "a hang": {ending: hang}}
	for _, status := range []int{401, 402, 408, 409, 500, 503, 520, 529} {
		cases[fmt.Sprint("always ", status)] = behaviour{status: status}
		cases[fmt.Sprint("every tenth ", status)] = behaviour{status: status, spared: 9}
	}
	for name, primary := range cases {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				tr := try(t, 50, primary, behaviour{})
				if tr.answers["openai"]+tr.answers["anthropic"] != 50 {
					t.Errorf("the answers were %v: %v", tr.answers, errors.Join(tr.errs...))
				}
				if n := tr.primary.requests.Load(); primary.spared == 0 && n > 25 {
					t.Errorf("the failing primary got %d requests for 50 calls", n)
				}
			})
		})
	}
}

func TestAnErrorEventOfTheStandbyIsRetried(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		tr := try(t, 1, behaviour{status: http.StatusUnauthorized}, behaviour{ending: errorEvent})
		if n := tr.primary.requests.Load() + tr.standby.requests.Load(); n < 3 || tr.parts != 0 || len(tr.errs) != 1 {
			t.Errorf("%d requests delivered %d parts: %v", n, tr.parts, tr.errs)
		}
	})
}

func TestABadRequestIsFinal(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		tr := try(t, 20, behaviour{status: http.StatusBadRequest}, behaviour{})
		if len(tr.errs) != 20 || tr.primary.requests.Load() != 20 {
			t.Errorf("%d of 20 calls failed, after %d requests to the primary", len(tr.errs), tr.primary.requests.Load())
		}
	})
}

// Each answer takes longer than the AttemptTimeout, which would cut it if it were taken for silence.
func TestAnyContentIsAFirstToken(t *testing.T) {
	ofPrimary := func(delta string) [2]behaviour {
		return [2]behaviour{{content: `data: {"choices":[{"delta":` + delta + `}]}`}, {}}
	}
	ofStandby := func(event, fields string) [2]behaviour {
		content := "event: " + event + "\n" + `data: {"type":"` + event + `",` + fields + `}`
		return [2]behaviour{{status: http.StatusUnauthorized}, {content: content}}
	}
	for name, b := range map[string][2]behaviour{
		"OpenAI's tool call":     ofPrimary(`{"tool_calls":[{"index":0,"function":{"arguments":"%c"}}]}`),
		"OpenAI's refusal":       ofPrimary(`{"refusal":"%c"}`),
		"an unknown field":       ofPrimary(`{"content":null,"reasoning_content":"%c"}`),
		"Anthropic's tool name":  ofStandby("content_block_start", `"content_block":{"type":"tool_use","name":"%c"}`),
		"Anthropic's tool input": ofStandby("content_block_delta", `"delta":{"type":"input_json_delta","partial_json":"%c"}`),
		"Anthropic's thinking":   ofStandby("content_block_delta", `"delta":{"type":"thinking_delta","thinking":"%c"}`),
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				tr := try(t, 1, b[0], b[1])
				parts, requests := len(tr.primary.name), int64(1)
				if b[0].status != 0 {
					parts, requests = len(tr.standby.name), 2
				}
				if n := tr.primary.requests.Load() + tr.standby.requests.Load(); n != requests || tr.parts != parts || tr.errs != nil {
					t.Errorf("%d requests delivered %d parts: %v; want %d and %d", n, tr.parts, tr.errs, requests, parts)
				}
			})
		})
	}
}

func TestAFailureAfterTheFirstTokenMovesLaterCalls(t *testing.T) {
	for name, end := range map[string]ending{"a stall": hang, "an error event": errorEvent} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				tr := try(t, 200, behaviour{ending: end, after: 1}, behaviour{})
				failed := len(tr.errs)
				t.Logf("%d of 200 calls failed", failed)
				if failed == 0 || failed > 30 || tr.answers["anthropic"] != 200-failed {
					t.Errorf("%d calls failed, and the answers were %v", failed, tr.answers)
				}
				for _, err := range tr.errs {
					if errors.Is(err, retry.ErrStalled) != (end == hang) {
						t.Errorf("a call has ended with %v", err)
					}
				}
			})
		})
	}
}
