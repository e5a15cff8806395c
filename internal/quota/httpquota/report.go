package httpquota

import (
	"io"
	"net/http"

	"github.com/murmuration-go/murmuration/internal/base/httpstack"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
)

// Report passes a response with the given status to a ticket, which may replace its body.
func Report(ticket acquire.Ticket, status int, resp *http.Response) {
	ticket.AnsweredHTTP(status, resp.Header, &resp.Body, resp.ContentLength)
	if p, ok := resp.Body.(peeker); ok && p.Peeking() {
		resp.Body = stalledBody{p, resp}
	}
}

// peeker is a body whose beginning a ticket reads in the background.
type peeker interface {
	io.ReadCloser
	Peeking() bool
}

// stalledBody is a body whose beginning did not arrive while the ticket waited for it.
type stalledBody struct {
	peeker
	resp *http.Response
}

// Close closes the body, and ends the ticket's read.
func (b stalledBody) Close() error {
	if b.Peeking() {
		return httpstack.CloseWithoutDrain(b.resp, b.peeker)
	}
	return b.peeker.Close()
}
