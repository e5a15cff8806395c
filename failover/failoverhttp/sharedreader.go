package failoverhttp

import (
	"bytes"
	"context"
	"io"
	"net/http"
)

// copyChunkBytes is how much of a shared body one Read copies.
const copyChunkBytes = 32 << 10

// sharedReader is one reader of a sharedBody, whose mutex guards it. It delivers first what has been
// copied for it, and then what its source has left.
type sharedReader struct {
	shared *sharedBody
	round  int          // the sharedBody's round in which it was opened; unused for a hedge
	hedge  bool         // it makes the copy for a hedge
	reopen func() error // acquires a new source

	source      io.ReadCloser
	sourceState sourceState
	reading     bool         // a Read of the source is in progress
	size        int64        // bytes read from the source
	copied      bytes.Buffer // read from the source, and not yet delivered
	delivered   bool         // the base has called Read, so the reader cannot start over
	err         error        // follows the copied bytes; once it is set, the source is not read again
}

type sourceState uint8

const (
	sourceClosed sourceState = iota
	sourceOpen
	sourceClosing
)

func (r *sharedReader) Read(p []byte) (int, error) {
	s := r.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case r.err == nil && r.sourceState != sourceOpen: // It has no source yet, or has lost it unread.
			if err := r.reopen(); err != nil {
				r.stop(err)
			}
		case r.copied.Len() > 0:
			r.delivered = true
			return r.copied.Read(p)
		case r.err != nil:
			return 0, r.err
		case r.reading:
			s.changed.Wait()
		default:
			r.delivered = true
			return r.readSource(p)
		}
	}
}

func (r *sharedReader) Close() error {
	s := r.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	r.fail(http.ErrBodyReadAfterClose)
	if r.sourceState != sourceOpen {
		return nil
	}
	r.sourceState = sourceClosing
	return r.finishClosing()
}

// The methods below need the sharedBody's mutex.

// isAbandoned reports whether the send that r belongs to has been followed by another, or by a
// redirect.
func (r *sharedReader) isAbandoned() bool {
	if r.shared.left {
		return true
	}
	return !r.hedge && r.round != r.shared.round
}

func (r *sharedReader) readSource(p []byte) (n int, err error) {
	r.reading = true
	defer func() {
		r.reading = false
		r.shared.changed.Broadcast()
	}()
	r.shared.unlocked(func() { n, err = r.source.Read(p) })
	if r.sourceState != sourceOpen { // It was closed meanwhile, so an io.EOF may be premature.
		return 0, r.err
	}
	r.size += int64(n)
	r.err = err
	return n, err
}

// needsCopy reports whether the source has more to give, and the body may still fit into a copy.
func (r *sharedReader) needsCopy() bool {
	if r.err != nil || r.sourceState != sourceOpen {
		return false
	}
	return max(r.size, r.shared.x.req.ContentLength) <= maxCopyBytes
}

// copyRest reads the source to its end, or until the body turns out to be too large.
func (r *sharedReader) copyRest(ctx context.Context) error {
	if !r.needsCopy() {
		return nil
	}
	s := r.shared
	go func() {
		chunk := make([]byte, copyChunkBytes)
		s.mu.Lock()
		defer s.mu.Unlock()
		for r.needsCopy() && ctx.Err() == nil {
			if r.reading {
				s.changed.Wait()
				continue
			}
			n, _ := r.readSource(chunk) // r.err has the error.
			r.copied.Write(chunk[:n])
		}
	}()
	return s.await(ctx, func() bool { return !r.needsCopy() })
}

// fail makes every further Read return err.
func (r *sharedReader) fail(err error) {
	r.err = err
	r.copied = bytes.Buffer{}
	r.shared.changed.Broadcast()
}

// stop makes every further Read return err, and closes the source.
func (r *sharedReader) stop(err error) {
	r.fail(err)
	r.closeSource()
}

// closeSource begins to close the source, which also interrupts a Read that waits for a pipe.
func (r *sharedReader) closeSource() {
	if r.sourceState != sourceOpen {
		return
	}
	r.sourceState = sourceClosing
	go func() {
		r.shared.mu.Lock()
		defer r.shared.mu.Unlock()
		_ = r.finishClosing()
	}()
}

func (r *sharedReader) finishClosing() (err error) {
	r.shared.unlocked(func() { err = r.source.Close() })
	r.sourceState = sourceClosed
	r.shared.changed.Broadcast()
	return err
}
