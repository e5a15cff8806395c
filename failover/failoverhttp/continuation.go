package failoverhttp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// This file decides whether a response continues a download (RFC 9110, sections 13.1.5 and 15.3.7.3).

// representation identifies the content of a download.
type representation struct {
	etag, encoding string
	length         int64
}

// representationOf describes the response to a GET, or says why it cannot be continued.
func representationOf(req *http.Request, resp *http.Response) (representation, error) {
	r := representation{resp.Header.Get("ETag"), resp.Header.Get("Content-Encoding"), resp.ContentLength}
	switch {
	case req.Body != nil && req.Body != http.NoBody:
		return r, errors.New("the request has a body")
	case resp.Uncompressed:
		return r, errors.New("net/http has decompressed the response; set Accept-Encoding to prevent that")
	case r.length < 0:
		return r, errors.New("the response has no Content-Length")
	case !strings.HasPrefix(r.etag, `"`):
		return r, errors.New("the response has no strong ETag")
	case len(resp.Trailer) > 0:
		return r, errors.New("the response has a trailer")
	case strings.EqualFold(resp.Header.Get("Accept-Ranges"), "none"):
		return r, errors.New("the server accepts no ranges")
	}
	return r, nil
}

// request returns a copy of req that asks for the content from an offset on.
func (r representation) request(ctx context.Context, req *http.Request, from int64) *http.Request {
	req = req.Clone(ctx)
	if req.Header == nil {
		req.Header = http.Header{}
	}
	req.Header.Set("Range", fmt.Sprintf("bytes=%d-", from))
	req.Header.Set("If-Range", r.etag)
	return req
}

// check returns an error unless resp has the content from an offset on.
func (r representation) check(resp *http.Response, from int64) error {
	switch {
	case resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusPartialContent:
		return &StatusError{StatusCode: resp.StatusCode}
	case resp.Header.Get("ETag") != r.etag:
		return errors.New("the ETag has changed")
	case resp.StatusCode == http.StatusOK:
		return errors.New("the server has ignored the Range")
	case resp.Header.Get("Content-Encoding") != r.encoding:
		return errors.New("the Content-Encoding has changed")
	case !strings.EqualFold(resp.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-%d/%d", from, r.length-1, r.length)):
		return errors.New("the server has sent another range")
	case resp.ContentLength >= 0 && resp.ContentLength != r.length-from:
		return errors.New("the Content-Length contradicts the range")
	}
	return nil
}
