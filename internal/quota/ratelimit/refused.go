package ratelimit

import (
	"bytes"
	"io"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
)

// Refused reports whether a server has refused an HTTP request because too much has been used, or because the account has no credit.
// Most say so by status 429. Where only the body can tell, Refused reads its beginning, and puts a body in its place that has
// all of it. length is that of the body; -1: unknown. It waits only for a moment, and only for the first bytes of a body without a length.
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
	return *body != nil && length != 0 && refuses(begin(body, length))
}

const (
	begins   = 2048                   // how much of a body is read
	patience = 100 * time.Millisecond // how long that may take; no timeout of an attempt covers it, and the reason for a refusal comes with the headers
)

// begin returns the beginning of a body, or nothing if that is late. Reading then goes on until it has come, or the body is closed.
func begin(body *io.ReadCloser, length int64) []byte {
	b := &begun{rest: *body, done: make(chan struct{})}
	*body = b
	go func() {
		defer close(b.done)
		start := make([]byte, begins)
		n, err := io.ReadAtLeast(b.rest, start, int(min(max(length, 1), begins)))
		if b.start = start[:n]; err != io.ErrUnexpectedEOF { // else the server has sent less than it said
			b.err = err
		}
	}()
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case <-b.done:
		return b.start
	case <-late.C:
		return nil
	}
}

// begun is a body of which the beginning is read ahead.
type begun struct {
	rest  io.ReadCloser
	done  chan struct{} // closed when start and err are set
	start []byte
	err   error // with which reading that ended
}

func (b *begun) Read(p []byte) (int, error) {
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

func (b *begun) Close() error { return b.rest.Close() }

// refuses reports whether the beginning of a body says that too much has been used. Vendors write it as a sentence, or as the name of an
// error such as userRateLimitExceeded, REQUEST_LIMIT_EXCEEDED or SlowDown.
func refuses(body []byte) bool {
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
