package main

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"github.com/anthropics/anthropic-sdk-go/v2"
	anthropicoption "github.com/anthropics/anthropic-sdk-go/v2/option"
	"github.com/openai/openai-go/v3"
	openaioption "github.com/openai/openai-go/v3/option"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// part is an event with content, such as text, thinking or a piece of a tool call.
type part struct {
	text  string // empty for other content
	event string // the provider's JSON
}

// ask passes the parts of an answer to emit. It fails over until the first part has arrived.
func (r *replica) ask(ctx context.Context, prompt string, emit func(part)) error {
	const maxTokens = 100
	ctx, openaiCost := r.tokens["openai"].Expect(ctx, len(prompt)/4+maxTokens)
	ctx, anthropicCost := r.tokens["anthropic"].Expect(ctx, len(prompt)/4+maxTokens)
	ctx, responded := retry.WithStream(failoverhttp.WithResend(ctx)) // Otherwise a 500 is final for a POST.
	return r.providers.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
		var resp *http.Response
		if e.Name == "openai" {
			events := r.openai.Chat.Completions.NewStreaming(ctx, openai.ChatCompletionNewParams{
				Model: "gpt-example", MaxCompletionTokens: openai.Int(maxTokens),
				Messages:      []openai.ChatCompletionMessageParamUnion{openai.UserMessage(prompt)},
				StreamOptions: openai.ChatCompletionStreamOptionsParam{IncludeUsage: openai.Bool(true)},
			}, openaioption.WithResponseInto(&resp), openaioption.WithMaxRetries(0))
			return read(ctx, resp, events, responded, emit, func(chunk openai.ChatCompletionChunk) (part, bool) {
				if len(chunk.Choices) == 0 {
					openaiCost.Settle(int(chunk.Usage.TotalTokens))
					return part{}, false
				}
				delta := chunk.Choices[0].Delta
				return part{delta.Content, chunk.RawJSON()}, openaiHasContent(delta)
			})
		}
		events := r.anthropic.Messages.NewStreaming(ctx, anthropic.MessageNewParams{
			Model: "claude-example", MaxTokens: maxTokens,
			Messages: []anthropic.MessageParam{anthropic.NewUserMessage(anthropic.NewTextBlock(prompt))},
		}, anthropicoption.WithResponseInto(&resp), anthropicoption.WithMaxRetries(0))
		return read(ctx, resp, events, responded, emit, func(event anthropic.MessageStreamEventUnion) (part, bool) {
			if event.Type == "message_delta" {
				anthropicCost.Settle(int(event.Usage.InputTokens + event.Usage.OutputTokens))
			}
			return part{event.Delta.Text, event.RawJSON()}, anthropicHasContent(event)
		})
	})
}

// openaiHasContent reports whether a delta has more than a role. It looks at all fields, because
// compatible providers add their own, such as reasoning_content.
func openaiHasContent(delta openai.ChatCompletionChunkChoiceDelta) bool {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(delta.RawJSON()), &fields) // A missing delta has no fields.
	delete(fields, "role")
	for _, value := range fields {
		switch string(value) {
		case `null`, `""`, `[]`, `{}`:
		default:
			return true
		}
	}
	return false
}

// anthropicHasContent reports whether an event has content. A block of text starts empty, whereas the
// start of another block has data, such as the name of a tool.
func anthropicHasContent(event anthropic.MessageStreamEventUnion) bool {
	if event.Type == "content_block_start" {
		return event.ContentBlock.Type != "text"
	}
	return event.Type == "content_block_delta"
}

// stream is what the streams of both SDKs have in common.
type stream[Event any] interface {
	Next() bool
	Current() Event
	Err() error
	Close() error
}

// read checks a response, and emits the events that have content. Both SDKs return an error event as
// an error. It counts against the provider, and the call fails over unless a part has been emitted.
func read[Event any](ctx context.Context, resp *http.Response, events stream[Event],
	responded func(context.Context) error, emit func(part), partOf func(Event) (part, bool)) error {
	defer func() { _ = events.Close() }()
	if err := failoverhttp.CheckResponse(ctx, resp, events.Err()); err != nil {
		if resp != nil && alsoFailsOver(resp.StatusCode) {
			return events.Err() // An unmarked error counts against the provider, and is retried.
		}
		return err
	}
	for retry.UnlessStalled(ctx, stallTimeout, events.Next) {
		p, ok := partOf(events.Current())
		if !ok {
			continue
		}
		if err := responded(ctx); err != nil {
			return err
		}
		emit(p)
	}
	return cmp.Or(events.Err(), ctx.Err()) // A stream that was cut can appear to be complete.
}

// alsoFailsOver reports whether another attempt may succeed after a status that CheckResponse takes
// for final.
func alsoFailsOver(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusPaymentRequired, http.StatusConflict:
		return true // Each provider has its own account, and both SDKs retry a conflict by default.
	}
	return false
}
