package main

import (
	"context"
	"net/http"

	"github.com/anthropics/anthropic-sdk-go/v2"
	anthropicoption "github.com/anthropics/anthropic-sdk-go/v2/option"
	"github.com/openai/openai-go/v3"
	openaioption "github.com/openai/openai-go/v3/option"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// ask passes the parts of an answer to emit. It fails over until the first part has arrived.
func (r *replica) ask(ctx context.Context, prompt string, emit func(string)) error {
	const maxTokens = 100
	ctx, openaiCost := r.tokens["openai"].Expect(ctx, len(prompt)/4+maxTokens)
	ctx, anthropicCost := r.tokens["anthropic"].Expect(ctx, len(prompt)/4+maxTokens)
	ctx, responded := retry.WithStream(ctx)
	return r.providers.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
		var resp *http.Response
		if e.Name == "openai" {
			events := r.openai.Chat.Completions.NewStreaming(ctx, openai.ChatCompletionNewParams{
				Model: "gpt-example", MaxCompletionTokens: openai.Int(maxTokens),
				Messages:      []openai.ChatCompletionMessageParamUnion{openai.UserMessage(prompt)},
				StreamOptions: openai.ChatCompletionStreamOptionsParam{IncludeUsage: openai.Bool(true)},
			}, openaioption.WithResponseInto(&resp), openaioption.WithMaxRetries(0))
			return read(ctx, resp, events, responded, emit, func(chunk openai.ChatCompletionChunk) string {
				if len(chunk.Choices) == 0 {
					openaiCost.Settle(int(chunk.Usage.TotalTokens))
					return ""
				}
				return chunk.Choices[0].Delta.Content
			})
		}
		events := r.anthropic.Messages.NewStreaming(ctx, anthropic.MessageNewParams{
			Model: "claude-example", MaxTokens: maxTokens,
			Messages: []anthropic.MessageParam{anthropic.NewUserMessage(anthropic.NewTextBlock(prompt))},
		}, anthropicoption.WithResponseInto(&resp), anthropicoption.WithMaxRetries(0))
		return read(ctx, resp, events, responded, emit, func(event anthropic.MessageStreamEventUnion) string {
			if event.Type == "message_delta" {
				anthropicCost.Settle(int(event.Usage.InputTokens + event.Usage.OutputTokens))
			}
			return event.Delta.Text
		})
	})
}

// stream is what the streams of both SDKs have in common.
type stream[Event any] interface {
	Next() bool
	Current() Event
	Err() error
	Close() error
}

// read checks a response, and emits the text of its events.
func read[Event any](ctx context.Context, resp *http.Response, events stream[Event],
	responded func(context.Context) error, emit func(string), textOf func(Event) string) error {
	defer func() { _ = events.Close() }()
	if resp != nil && resp.StatusCode == 529 { // The provider is overloaded. An unmarked error is retried.
		return events.Err()
	}
	if err := failoverhttp.CheckResponse(ctx, resp, events.Err()); err != nil {
		return err
	}
	for events.Next() {
		if text := textOf(events.Current()); text != "" {
			if err := responded(ctx); err != nil {
				return err
			}
			emit(text)
		}
	}
	return events.Err()
}
