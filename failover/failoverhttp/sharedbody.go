package failoverhttp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
)

// Request.GetBody should return a new copy of the body, but many clients, such as connect-go,
// rewind their only reader instead. Two attempts would then each send parts of the message. Neither
// the type nor the identity of a body reveals that, so every GetBody of unknown origin is treated
// as such.

var errBodyRewound = errors.New("failoverhttp: the request's body has been rewound to be sent again")

// sharedBody keeps the sends of a request apart if its GetBody may rewind a shared reader. A source
// is the caller's Body or a result of its GetBody.
//
// Invariants:
//
//  1. A new send or a redirect stops the readers of all earlier sends. A stopped reader fails, so
//     it never reports the end of a message that it has not delivered in full.
//  2. GetBody is not called while a stopped reader is still in the caller's code.
//  3. The readers of one send do not affect each other. A base that calls GetBody to sign, log or
//     mirror the request needs real copies, as it does with net/http alone.
//  4. Every wait ends with its context. To that end, a new send closes the earlier sources on
//     separate goroutines.
type sharedBody struct {
	monitor // guards the readers too
	x       *exchange
	send    int             // the number of the current send
	readers []*sharedReader // all that may still use a source
}

func newSharedBody(x *exchange) *sharedBody {
	s := &sharedBody{x: x}
	s.changed.L = &s.mu
	return s
}

// bodyOpener opens the body for one send of a request, as often as the base asks for it.
type bodyOpener func() (io.ReadCloser, error)

// forSend stops the earlier sends, and returns the opener for the next one, whose context is ctx.
func (s *sharedBody) forSend(ctx context.Context) bodyOpener {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopReaders()
	send := s.send
	return func() (io.ReadCloser, error) { return s.open(ctx, send) }
}

// leave frees the source for an http.Client that is about to call GetBody to follow a redirect.
func (s *sharedBody) leave(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopReaders()
	return s.await(ctx, s.mayRewind)
}

func (s *sharedBody) open(ctx context.Context, send int) (io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if send != s.send {
		return nil, errBodyRewound
	}
	r := &sharedReader{shared: s}
	r.open = func() error { return r.openSource(ctx) }
	s.readers = append(s.readers, r)
	if slices.ContainsFunc(s.readers, (*sharedReader).isInLastRead) {
		// The first Read waits instead, because the attempt's timeout is paused while the base
		// waits for the caller's body.
		return r, nil
	}
	if err := r.open(); err != nil {
		return nil, err
	}
	if !s.x.isSmallBody(r.source) {
		return r, nil
	}
	if unreadBytes(r.source) > maxSmallBodyBytes { // Request.ContentLength is wrong.
		return r, nil
	}
	// net/http sends a body together with the headers only if it is not wrapped, so it gets a copy.
	message, ok := copyUnread(r.source)
	if !ok {
		return r, nil
	}
	r.source = nil // It need not be closed.
	return io.NopCloser(bytes.NewReader(message)), nil
}

// stopReaders ends the current send. It needs s.mu.
func (s *sharedBody) stopReaders() {
	s.send++
	for _, r := range s.readers {
		if r.stop(errBodyRewound) {
			go r.closeSource() //nolint:errcheck // no send needs this body any more
		}
	}
	s.readers = slices.DeleteFunc(s.readers, func(r *sharedReader) bool { return !r.isStopping() })
}

// mayRewind reports whether GetBody may be called. It needs s.mu.
func (s *sharedBody) mayRewind() bool {
	return !slices.ContainsFunc(s.readers, (*sharedReader).isStopping)
}

// sharedReader streams one source of a sharedBody.
type sharedReader struct {
	shared  *sharedBody
	open    func() error  // sets source
	source  io.ReadCloser // may be nil before the first Read
	stopped error         // why every further Read fails
	reading bool          // a call of GetBody or of the source's Read is in progress
	closing bool          // the source is being closed
}

func (r *sharedReader) Read(p []byte) (n int, err error) {
	r.shared.mu.Lock()
	defer r.shared.mu.Unlock()
	if r.stopped != nil {
		return 0, r.stopped
	}
	if r.source == nil {
		if err := r.open(); err != nil {
			return 0, err
		}
	}
	r.read(func() { n, err = r.source.Read(p) })
	if r.stopped != nil { // The source was closed meanwhile, so an io.EOF may be premature.
		return 0, r.stopped
	}
	return n, err
}

func (r *sharedReader) Close() error {
	r.shared.mu.Lock()
	mustClose := r.stop(http.ErrBodyReadAfterClose)
	r.shared.mu.Unlock()
	if !mustClose {
		return nil
	}
	return r.closeSource()
}

// closeSource also interrupts a Read that waits for a pipe.
func (r *sharedReader) closeSource() error {
	err := r.source.Close()
	r.shared.mu.Lock()
	defer r.shared.mu.Unlock()
	r.closing = false
	r.shared.changed.Broadcast()
	return err
}

// The methods below need the sharedBody's mutex.

func (r *sharedReader) isInLastRead() bool { return r.stopped != nil && r.reading }
func (r *sharedReader) isStopping() bool   { return r.isInLastRead() || r.closing }

// stop makes every further Read return err, and reports whether closeSource must be called.
func (r *sharedReader) stop(err error) (mustClose bool) {
	if r.stopped != nil {
		return false
	}
	r.stopped = err
	r.closing = r.source != nil
	r.shared.changed.Broadcast()
	return r.closing
}

func (r *sharedReader) openSource(ctx context.Context) error {
	s := r.shared
	err := s.await(ctx, func() bool { return r.stopped != nil || s.mayRewind() })
	if err != nil {
		return err
	}
	if r.stopped != nil {
		return r.stopped
	}
	var source io.ReadCloser
	r.read(func() { source, err = s.x.openBody() })
	if err != nil {
		return err
	}
	if r.stopped != nil { // It was stopped meanwhile, when it had no source to close.
		r.read(func() { _ = source.Close() })
		return r.stopped
	}
	r.source = source
	return nil
}

// read calls f, which uses the caller's reader, without the mutex.
func (r *sharedReader) read(f func()) {
	r.reading = true
	defer func() {
		r.reading = false
		r.shared.changed.Broadcast()
	}()
	r.shared.unlocked(f)
}
