package failoverhttp

import (
	"context"
	"errors"
	"net/http"

	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/retry"
)

// CallInfo returns the summary of a call from the results of an http.Client with a Transport. After
// redirects, that is the call of the last request. With stacked transports, it is that of the guard.
//
// A healthy call records nothing, so that it costs nothing. If the first attempt has got a status below
// 400, or 404, without a wait, the summary therefore lacks the service, the endpoint and the duration.
// retry.Hooks.CallEnd has them for all calls.
//
// The summary has only Err if the error is not the Transport's own. That is so after the Timeout of an
// http.Client, and after a single attempt at the URL's own host unless Transport.RetryErrors is set.
func CallInfo(resp *http.Response, err error) retry.CallInfo {
	if err != nil {
		info := retry.CallInfo{Err: err}
		errors.As(err, &info)
		return info
	}
	if s := summaryOf(resp.Request); s != nil {
		return s.info
	}
	info := retry.CallInfo{Attempts: 1}
	if resp.StatusCode >= http.StatusBadRequest {
		info.Err = &StatusError{StatusCode: resp.StatusCode}
	}
	if resp.StatusCode == http.StatusNotFound { // Any other error has not passed through a group.
		info.Stop = call.ErrNotRetryable
	}
	return info
}

// summary carries a CallInfo in Response.Request. It is the context of a copy of the caller's request.
type summary struct {
	context.Context
	original *http.Request
	request  http.Request
	info     retry.CallInfo
}

// summaryOf returns the summary that contains r, or nil. r may be nil.
func summaryOf(r *http.Request) *summary {
	if r == nil {
		return nil
	}
	s, ok := r.Context().(*summary)
	if !ok || r != &s.request { // A later request may have taken the context from a response.
		return nil
	}
	return s
}

func attachSummary(resp *http.Response, info retry.CallInfo) {
	s := &summary{Context: resp.Request.Context(), original: resp.Request, info: info}
	s.request = *resp.Request.WithContext(s)
	resp.Request = &s.request
}

// replaceRequest makes resp the response to the request by, if it is that to old. It keeps the summary.
func replaceRequest(resp *http.Response, old, by *http.Request) {
	if resp.Request == old {
		resp.Request = by
	} else if s := summaryOf(resp.Request); s != nil && s.original == old {
		resp.Request = by
		attachSummary(resp, s.info)
	}
}

// Succeeded implements access.Observer.
func (r *request) Succeeded(info retry.CallInfo) {
	if r.response.Request != nil {
		attachSummary(r.response, info)
	}
}

// summarizeFailure adds the summary to the response of a call for which the group has returned err.
func summarizeFailure(resp *http.Response, err error) {
	e, failed := err.(*retry.Error)
	if !failed || resp.Request == nil {
		return
	}
	if resp.StatusCode == http.StatusNotFound && e.Attempts == 1 && e.Waited.Reason == 0 {
		return // That is common in healthy services.
	}
	var info retry.CallInfo
	e.As(&info)
	attachSummary(resp, info)
}

// withoutSummary returns a request that can be sent in place of r, which is a Response.Request if it has a
// summary. Otherwise a healthy response would show the summary of the earlier call.
func withoutSummary(r *http.Request) *http.Request {
	if s := summaryOf(r); s != nil {
		return r.WithContext(s.Context)
	}
	return r
}
