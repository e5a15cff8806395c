package failoverhttp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
)

// Request.GetBody should return a new copy of the body, but many clients, such as connect-go, rewind
// their only reader instead. Two attempts would then each send parts of the message. Neither the
// type nor the identity of a body reveals that, so every GetBody of unknown origin is treated as
// such.

// maxCopyBytes is the size of the largest shared body that is copied so that two attempts can send
// it at the same time. It is gRPC's default limit for a message.
const maxCopyBytes = 4 << 20

var (
	errBodyRewound  = errors.New("failoverhttp: the request's body has been rewound to be sent again")
	errBodyTooLarge = errors.New("failoverhttp: the request is not hedged, because its body is too large to be copied")
)

// sharedBody gives out readers for a request whose GetBody may rewind a shared reader. A source is
// the caller's Body or a result of its GetBody.
//
// Invariants:
//
//  1. At most one source is in use, that of the holder. GetBody is called only after that source has
//     been closed and its last Read has returned.
//  2. A reader that loses its source has a copy of the rest, or starts over if it is unread, or
//     fails. It never reports the end of a message that it has not delivered in full.
//  3. A hedge sends a copy, so it is never the holder while its request is in flight.
//  4. Every wait ends with its context. To that end, the sources of other readers are read and
//     closed on a separate goroutine.
type sharedBody struct {
	x *exchange

	mu      sync.Mutex
	changed sync.Cond     // signals every change of the fields below, and of the readers
	holder  *sharedReader // the reader that got the latest source; may be nil
	opening bool          // a reader is about to become the holder
	round   int           // increases when all earlier readers are abandoned
	left    bool          // the call has ended, and the caller needs the source
}

func newSharedBody(x *exchange) *sharedBody {
	s := &sharedBody{x: x}
	s.changed.L = &s.mu
	return s
}

// bodyOpener opens the body for one send of a request, as often as the base asks for it.
type bodyOpener func() (io.ReadCloser, error)

// forSend returns the opener for the next send of the attempt with the context ctx. Unless that is a
// hedge, the earlier sends have ended, and their readers are abandoned.
func (s *sharedBody) forSend(ctx context.Context, hedge bool) bodyOpener {
	if hedge {
		return func() (io.ReadCloser, error) { return s.openCopy(ctx) }
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.round++
	round := s.round
	return func() (io.ReadCloser, error) { return s.open(ctx, round) }
}

// open returns a reader that streams the body.
func (s *sharedBody) open(ctx context.Context, round int) (io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &sharedReader{shared: s, round: round}
	r.reopen = func() error { return s.acquire(ctx, r) }
	if s.isBusy() {
		// The first Read waits instead, because the attempt's timeout is paused while the base waits
		// for the caller's body.
		return r, nil
	}
	if err := s.acquire(ctx, r); err != nil {
		return nil, err
	}
	if !s.x.isSmallBody(r.source) {
		return r, nil
	}
	if unreadBytes(r.source) > maxSmallBodyBytes { // Request.ContentLength is wrong.
		return r, nil
	}
	// net/http sends a body together with the headers only if it is not wrapped. Reading this source
	// cannot block or fail, and it need not be closed.
	message := make([]byte, unreadBytes(r.source))
	_, _ = io.ReadFull(r.source, message)
	s.holder = nil
	return io.NopCloser(bytes.NewReader(message)), nil
}

// openCopy returns a copy of the whole body.
func (s *sharedBody) openCopy(ctx context.Context) (io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &sharedReader{shared: s, hedge: true}
	if err := s.acquire(ctx, r); err != nil {
		return nil, err
	}
	// A resend of the first attempt must not take the source before it has been copied.
	s.opening = true
	defer s.endOpening()
	defer r.stop(http.ErrBodyReadAfterClose)
	if err := r.copyRest(ctx); err != nil {
		return nil, err
	}
	if r.err == nil {
		return nil, errBodyTooLarge
	}
	if r.err != io.EOF {
		return nil, r.err
	}
	return io.NopCloser(bytes.NewReader(r.copied.Bytes())), nil
}

// leave frees the source for an http.Client that is about to call GetBody to follow a redirect.
func (s *sharedBody) leave(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left = true
	if err := s.await(ctx, func() bool { return !s.opening }); err != nil {
		return err
	}
	s.opening = true
	defer s.endOpening()
	return s.vacate(ctx, false)
}

// The methods below need s.mu, and release it while they wait.

// isBusy reports whether the source is still in use for another send.
func (s *sharedBody) isBusy() bool {
	if s.opening {
		return true
	}
	return s.holder != nil && s.holder.isAbandoned() && s.holder.reading
}

// acquire gives r a source and makes it the holder.
func (s *sharedBody) acquire(ctx context.Context, r *sharedReader) error {
	if err := s.await(ctx, func() bool { return !s.opening }); err != nil {
		return err
	}
	if r.isAbandoned() {
		return errBodyRewound
	}
	s.opening = true
	defer s.endOpening()
	if err := s.vacate(ctx, r.hedge); err != nil {
		return err
	}
	var source io.ReadCloser
	var err error
	s.unlocked(func() { source, err = s.x.openBody() })
	if err != nil {
		return err
	}
	r.source, r.sourceState = source, sourceOpen
	r.size = 0
	r.copied.Reset()
	s.holder = r
	if r.err != nil { // The base has closed r meanwhile.
		r.closeSource()
	}
	return nil
}

func (s *sharedBody) endOpening() {
	s.opening = false
	s.changed.Broadcast()
}

// vacate takes the source from the holder, and waits until it is no longer in use. A hedge is
// optional, so it fails instead if the holder cannot do without its source.
func (s *sharedBody) vacate(ctx context.Context, forHedge bool) error {
	h := s.holder
	if h == nil {
		return nil
	}
	if h.isAbandoned() {
		h.stop(errBodyRewound)
	}
	if err := h.copyRest(ctx); err != nil {
		return err
	}
	if forHedge && h.size > maxCopyBytes {
		return errBodyTooLarge
	}
	if h.err == nil && h.delivered {
		h.stop(errBodyRewound)
	}
	// If h is unread, it will start over. A signer reads the body from GetBody before it sends h.
	h.closeSource()
	if err := s.await(ctx, func() bool { return h.sourceState == sourceClosed && !h.reading }); err != nil {
		return err
	}
	s.holder = nil
	return nil
}

// await waits until a condition holds or ctx ends.
func (s *sharedBody) await(ctx context.Context, holds func() bool) error {
	if holds() {
		return nil
	}
	stop := context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.changed.Broadcast()
	})
	defer stop()
	for !holds() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		s.changed.Wait()
	}
	return nil
}

// unlocked calls the caller's code, which may block or panic, without s.mu.
func (s *sharedBody) unlocked(f func()) {
	s.mu.Unlock()
	defer s.mu.Lock()
	f()
}
