package httpquota

import (
	"context"
	"net/http"

	"github.com/murmuration-go/murmuration/internal/quota/acquire"
)

// Keep holds the concurrency slots of a ticket for a response, until end is called or the request is
// cancelled. A program that never closes the body thus gets its slots back when net/http frees the
// connection. end is nil if ticket is nil or has no slots.
func Keep(ticket acquire.Ticket, req *http.Request, resp *http.Response) (end func()) {
	if ticket == nil {
		return nil
	}
	end = ticket.Keep()
	if end == nil {
		return nil
	}
	if resp.StatusCode == http.StatusSwitchingProtocols {
		return end // The connection outlives its request.
	}
	ctx := req.Context()
	cancelled := req.Cancel // It is deprecated, but net/http obeys it.
	if cancelled == nil {
		return acquire.EndWith(ctx, end)
	}
	if _, limited := ctx.Deadline(); limited {
		return acquire.EndWith(ctx, end) // http.Client.Timeout sets both, and needs no goroutine.
	}
	return endWithChannel(ctx, cancelled, end)
}

// endWithChannel is like acquire.EndWith, and also calls end when cancelled is closed.
func endWithChannel(ctx context.Context, cancelled <-chan struct{}, end func()) func() {
	ctx, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		select {
		case <-cancelled:
		case <-ctx.Done():
		}
		end()
	}()
	return func() {
		end()
		stop()
	}
}
