package failoverhttp

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// This file decides whether a response continues a download (RFC 9110, sections 8.8, 13.1.5 and
// 15.3.7).

// representation identifies the content of a download.
type representation struct {
	etag     string // as the server sent it; it may be missing or malformed if modified is set
	modified string // Last-Modified, if that is the validator
	encoding string
	length   int64
}

// byteRange is a part of a representation. It does not include end.
type byteRange struct{ start, end int64 }

// representationOf describes the response to a GET, or says why it cannot be continued.
func representationOf(req *http.Request, resp *http.Response) (representation, error) {
	r := representation{etag: resp.Header.Get("ETag"), encoding: resp.Header.Get("Content-Encoding"), length: resp.ContentLength}
	switch {
	case req.Body != nil && req.Body != http.NoBody:
		return r, errors.New("the request has a body")
	case resp.Uncompressed:
		return r, errors.New("net/http has decompressed the response; set Accept-Encoding to prevent that")
	case r.length < 0:
		return r, errors.New("the response has no Content-Length")
	case len(resp.Trailer) > 0:
		return r, errors.New("the response has a trailer")
	case strings.EqualFold(resp.Header.Get("Accept-Ranges"), "none"):
		return r, errors.New("the server accepts no ranges")
	case strings.HasPrefix(r.etag, `"`):
		return r, nil
	case strings.HasPrefix(r.etag, "W/"): // The server says that the bytes may differ, whatever their date.
		return r, errors.New("the response has no strong ETag")
	case !hasStrongDate(resp.Header):
		return r, errors.New("the response has no strong ETag, and no Last-Modified that is older than its Date")
	}
	r.modified = resp.Header.Get("Last-Modified")
	return r, nil
}

// hasStrongDate reports whether Last-Modified identifies the content. It does not if the response was
// sent in that second, in which the file may have changed again.
func hasStrongDate(h http.Header) bool {
	modified, err := http.ParseTime(h.Get("Last-Modified"))
	if err != nil {
		return false
	}
	date, err := http.ParseTime(h.Get("Date"))
	return err == nil && date.After(modified)
}

// askFrom sets the headers that request the content from an offset on.
func (r representation) askFrom(h http.Header, offset int64) {
	h.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	h.Set("If-Range", cmp.Or(r.modified, r.etag))
}

// rangeIn returns the part of the content that resp has. It returns an error unless that includes
// the byte at the offset next.
func (r representation) rangeIn(resp *http.Response, next int64) (byteRange, error) {
	if isRedirect(resp.StatusCode) {
		return byteRange{}, fmt.Errorf("%w, which is not followed; see Transport.ResumeRedirect", &StatusError{StatusCode: resp.StatusCode})
	}
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusPartialContent {
		return byteRange{}, &StatusError{StatusCode: resp.StatusCode}
	}
	switch {
	case resp.Header.Get("ETag") != r.etag:
		return byteRange{}, errors.New("the ETag has changed")
	case r.modified != "" && contradicts(resp, "Last-Modified", r.modified):
		return byteRange{}, errors.New("Last-Modified has changed")
	case contradicts(resp, "Content-Encoding", r.encoding):
		return byteRange{}, errors.New("the Content-Encoding has changed")
	}
	part := byteRange{0, r.length}
	if resp.StatusCode == http.StatusPartialContent {
		part = parseContentRange(resp.Header.Get("Content-Range"), r.length)
	}
	if next < part.start || next >= part.end {
		return byteRange{}, errors.New("the server has sent another range")
	}
	if resp.ContentLength >= 0 && resp.ContentLength != part.end-part.start {
		return byteRange{}, errors.New("the Content-Length contradicts the range")
	}
	return part, nil
}

// contradicts reports whether a header of resp differs from that of the first response. After
// If-Range, a 206 may leave out the headers that the client already has.
func contradicts(resp *http.Response, name, first string) bool {
	value := resp.Header.Get(name)
	if value == "" && resp.StatusCode == http.StatusPartialContent {
		return false
	}
	return value != first
}

// parseContentRange reads a header such as "bytes 0-499/1234". It returns the empty range if the
// header is malformed, or does not describe content of the given length.
func parseContentRange(header string, length int64) byteRange {
	unit, rest, _ := strings.Cut(header, " ")
	if !strings.EqualFold(unit, "bytes") {
		return byteRange{}
	}
	positions, total, _ := strings.Cut(rest, "/")
	if total != "*" && parseOffset(total) != length {
		return byteRange{}
	}
	firstText, lastText, _ := strings.Cut(positions, "-")
	first, last := parseOffset(firstText), parseOffset(lastText)
	if first < 0 || last < first || last >= length {
		return byteRange{}
	}
	return byteRange{first, last + 1}
}

// parseOffset returns the value of a decimal number without a sign, or -1.
func parseOffset(text string) int64 {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return -1
	}
	return int64(n)
}
