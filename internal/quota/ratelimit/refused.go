package ratelimit

import (
	"bytes"
	"io"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
)

// Refused reports whether a server has rejected an HTTP request because a quota is exhausted or the
// account has no credit. Most servers use status 429. If only the body can show it, Refused reads
// the beginning, and replaces the body with one that still returns everything. length is the length
// of the body, or -1 if unknown. Refused waits only briefly, and only for the first bytes if the
// length is unknown.
func Refused(status int, h map[string][]string, body *io.ReadCloser, length int64) bool {
	switch status {
	case 402, 420, 429, 509:
		return true
	case 403:
		if l, known := Read(h, Wanted{}, time.Time{}); known && l.Left == 0 {
			return true
		}
	case 400, 503:
	default:
		return false
	}
	if status != 400 && retryafter.Header(h, "Retry-After", "retry-after") != "" {
		return true
	}
	if *body == nil || length == 0 {
		return false
	}
	return mentionsQuota(peek(body, length))
}

const (
	peekBytes = 2048 // how much of a body is read
	// peekTimeout limits that read, which no attempt timeout covers. The reason for a rejection
	// normally arrives with the headers.
	peekTimeout = 100 * time.Millisecond
)

// peek returns the beginning of a body, or nil after peekTimeout. The read then continues in the
// background until data arrives or the body is closed.
func peek(body *io.ReadCloser, length int64) []byte {
	b := &peekedBody{rest: *body, done: make(chan struct{})}
	*body = b
	go func() {
		defer close(b.done)
		start := make([]byte, peekBytes)
		n, err := io.ReadAtLeast(b.rest, start, int(min(max(length, 1), peekBytes)))
		b.start = start[:n]
		// ErrUnexpectedEOF means that the server has sent less than it announced.
		if err != io.ErrUnexpectedEOF {
			b.err = err
		}
	}()
	late := time.NewTimer(peekTimeout)
	defer late.Stop()
	select {
	case <-b.done:
		return b.start
	case <-late.C:
		return nil
	}
}

// peekedBody is a body whose beginning is read ahead.
type peekedBody struct {
	rest  io.ReadCloser
	done  chan struct{} // closed when start and err are set
	start []byte
	err   error // the error of that read
}

func (b *peekedBody) Read(p []byte) (int, error) {
	<-b.done
	switch {
	case len(b.start) > 0:
		n := copy(p, b.start)
		b.start = b.start[n:]
		return n, nil
	case b.err != nil:
		return 0, b.err
	}
	return b.rest.Read(p)
}

// Peeking reports whether the read of the beginning is still pending.
func (b *peekedBody) Peeking() bool {
	select {
	case <-b.done:
		return false
	default:
		return true
	}
}

func (b *peekedBody) Close() error { return b.rest.Close() }

// mentionsQuota reports whether the beginning of a body describes an exhausted quota. Providers
// send a sentence, or an error name such as userRateLimitExceeded, REQUEST_LIMIT_EXCEEDED or
// SlowDown.
func mentionsQuota(body []byte) bool {
	letters := body[:0:0]
	for _, c := range body {
		switch {
		case c >= 'A' && c <= 'Z':
			letters = append(letters, c|0x20)
		case c >= 'a' && c <= 'z':
			letters = append(letters, c)
		}
	}
	for _, s := range [...]string{
		"ratelimit", "requestlimit", "dailylimit", "usagelimit", "throttl", "throughputexceeded", "quotaexceeded", "exceededyourquota", "toomanyrequests",
		"slowdown", "resourceexhausted", "insufficientquota", "insufficientbalance", "creditbalance", "billinghardlimit",
	} {
		if bytes.Contains(letters, []byte(s)) {
			return true
		}
	}
	return false
}
