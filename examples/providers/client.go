package main

import (
	"bufio"
	"io"
	"net/http"
	"time"

	"github.com/openai/openai-go/v3"
	"github.com/openai/openai-go/v3/option"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// newClient returns a client for the providers of a group. keys has the key of each by its host.
func newClient(providers *failover.Group, keys map[string]string) openai.Client {
	base := failoverhttp.Wrap(nil, func(next http.RoundTripper) http.RoundTripper { return authorizer{next, keys} })
	t := failoverhttp.NewTransport(providers, base).Only("llm")
	t.Resend = func(*http.Request) bool { return true } // A repeated completion costs only money.
	t.FailStatus = func(code int) bool { return code == 401 || code == 402 }
	t.RetryResponse = func(r *http.Response) bool {
		return r.StatusCode == http.StatusTooManyRequests || r.StatusCode >= 500 || r.StatusCode == http.StatusOK && !begins(r)
	}
	t.StallTimeout = time.Second // A real model needs longer.
	return openai.NewClient(option.WithBaseURL("http://llm/"), option.WithHTTPClient(&http.Client{Transport: t}), option.WithMaxRetries(0))
}

// begins waits for the first byte of a response, and leaves it in the body.
func begins(r *http.Response) bool {
	body := bufio.NewReader(r.Body)
	_, err := body.Peek(1)
	r.Body = struct {
		io.Reader
		io.Closer
	}{body, r.Body}
	return err == nil
}

// authorizer gives each attempt the key of its provider.
type authorizer struct {
	next http.RoundTripper
	keys map[string]string
}

func (a authorizer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+a.keys[r.URL.Host])
	return a.next.RoundTrip(r)
}
