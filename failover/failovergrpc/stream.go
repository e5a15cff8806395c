package failovergrpc

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/attempts"
)

// stream is a grpc.ClientStream that the group can open again until its first answer.
//
// Until then the group's retry loop runs on a goroutine of its own. It opens a stream, hands it to
// the application, and waits for the first answer. If the stream dies before the application has
// sent or seen anything, the loop may open another one in its place. After the first answer the
// loop only waits for the stream to end, and only if there are hooks to tell about it.
//
// A stream is settled when the call must stay on it, because the server may have got something from
// the application, or the application has seen something of the stream.
//
// Invariants:
//  1. current is replaced only after it has died unsettled. A method that finds it dead waits in
//     after until the loop has decided how to go on.
//  2. A stream is settled under mu. Once it is dead, only a message that was being sent can
//     still settle it. So the loop asks whether it is settled after it has died and when no message
//     is being sent.
//  3. finish runs once, when no attempt is under way any more.
type stream struct {
	call
	desc    *grpc.StreamDesc
	opener  opener
	watch   *attempts.Stopwatch // the call's context
	release func()              // called when both the loop and the stream have ended; may be nil

	// sending is held while a message is being sent, which the server can delay for any length
	// of time. Take it only where SendMsg may block too.
	sending sync.Mutex

	// These fields are for a stream with a single request that may be carried out more than once.
	// request is set once it was sent, and closed once the application has called CloseSend. A
	// stream that is opened again gets both before it is handed to the application. mu guards them.
	repeats bool
	request any
	closed  bool

	mu      sync.Mutex    // taken while sending is held, never the other way round
	current *opened       // nil while the loop is choosing an endpoint
	turn    chan struct{} // closed when current or done changes
	done    bool          // the loop has ended
	err     error         // why it ended without a stream, or nil
	crash   any           // the panic that ended it, or nil

	finishing sync.Once
	parties   atomic.Int32 // how many of the loop and the stream have not ended: see release
}

func newStream(c call, desc *grpc.StreamDesc, o opener) *stream {
	s := &stream{call: c, desc: desc, opener: o, turn: make(chan struct{})}
	s.repeats = !desc.ClientStreams && c.MayRepeat() && !c.mustNotRepeat()
	ctx := s.unmarked()
	if !s.repeats {
		ctx = attempts.Unrepeatable(ctx)
	}
	s.watch = attempts.NewStopwatch(ctx, false)
	s.ctx = s.watch
	s.parties.Store(2)
	return s
}

// waitLong does for a stream what it does for a unaryCall.
func (s *stream) waitLong() {
	if s.waits() {
		s.clock, s.watch.Bounds = s.watch, true
	}
}

// start opens the stream. It does not wait for an answer.
func (s *stream) start() (grpc.ClientStream, error) {
	go s.loop()
	if _, err := s.after(nil); err != nil {
		return nil, err
	}
	return s, nil
}

// loop runs the call through the group up to the first answer.
func (s *stream) loop() {
	var err error = newStatusError(s.method, "", codes.Internal, "failovergrpc: a hook or an interceptor called runtime.Goexit")
	var o *opened
	defer func() {
		s.conclude(o, err, recover())
		s.leave()
	}()
	o, err = failover.Unhedged(s.ctx, s.group, s.attempt) // no hedges: the application sends each message once
	for !o.isAnswered() && s.again(o.last(), err) {
		o, err = failover.Unhedged(s.ctx, s.group, s.attempt)
	}
	switch {
	case err == nil:
	case o.isAnswered(): // it broke later, which RecvMsg tells the application
		err = nil
	default:
		err = s.result(err)
	}
}

// conclude records how the loop ended: with a stream, an error, or the panic of a hook or an
// interceptor.
func (s *stream) conclude(o *opened, err error, crash any) {
	if crash != nil {
		crash = fmt.Sprintf("%v\n\n%s", crash, debug.Stack())
	}
	if err != nil || crash != nil {
		s.over(o, err)
	}
	s.mu.Lock()
	s.done, s.err, s.crash = true, err, crash
	close(s.turn)
	s.mu.Unlock()
	if err == nil && o.state.Load() == unanswered { // the stream ended well without any message
		s.over(o, nil)
	}
}

// hand gives the application a new stream. With nil it takes the old one away while the loop opens
// another.
func (s *stream) hand(o *opened) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current = o; o != nil {
		close(s.turn)
		s.turn = make(chan struct{})
	}
}

// after waits until there is a stream to use instead of old, and returns it. It returns nil and no
// error if old was the last one, and the call ends as old ended.
func (s *stream) after(old *opened) (*opened, error) {
	for {
		s.mu.Lock()
		o, done, err, crash, turn := s.current, s.done, s.err, s.crash, s.turn
		s.mu.Unlock()
		switch {
		case crash != nil:
			panic(crash)
		case done && err != nil:
			return nil, err
		case o != nil && o != old:
			return o, nil
		case done:
			return nil, nil
		}
		<-turn
	}
}

// over ends the call. Its last attempt was o, which is nil if there was none.
func (s *stream) over(o *opened, err error) {
	s.finishing.Do(func() {
		var a *attempt
		if o != nil {
			a = o.attempt
		}
		s.finish(a, err)
		s.leave()
	})
}

// leave notes that the loop or the stream has ended. The second of the two calls release.
func (s *stream) leave() {
	if s.parties.Add(-1) == 0 && s.release != nil {
		s.release()
	}
}

// RecvMsg implements grpc.ClientStream.
func (s *stream) RecvMsg(m any) error {
	var last *opened
	var err error
	for {
		o, failed := s.after(last)
		switch {
		case failed != nil:
			return failed
		case o == nil:
			return err
		}
		s.asked(o)
		switch err = o.inner.RecvMsg(m); {
		case err == nil:
			o.answered()
			return nil
		case err == io.EOF:
			o.ended(nil)
			s.over(o, nil)
			return err
		case !o.ended(err):
			s.tellServed(o, status.Code(err))
			err = s.broken(o, err)
			s.over(o, err)
			return err
		}
		last = o
	}
}

// Header implements grpc.ClientStream.
func (s *stream) Header() (metadata.MD, error) {
	var last *opened
	for {
		o, _ := s.after(last)
		if o == nil { // RecvMsg says why
			if o = s.latest(); o == nil {
				return nil, nil
			}
			return o.inner.Header()
		}
		s.asked(o)
		md, err := o.inner.Header()
		if md != nil {
			o.answered()
		}
		if md != nil || err != nil || !o.died() {
			return md, err
		}
		last = o
	}
}

// SendMsg implements grpc.ClientStream.
func (s *stream) SendMsg(m any) error {
	var last *opened
	for {
		o, _ := s.after(last)
		if o == nil {
			return s.cannotSend()
		}
		again, err := s.send(o, m)
		if !again {
			return err
		}
		last = o
	}
}

// send sends a message. If the stream was dead before anything had happened on it, send reports
// that instead, and the message can go to the next stream.
func (s *stream) send(o *opened, m any) (dead bool, err error) {
	s.sending.Lock()
	defer s.sending.Unlock()
	if o.isDead() {
		return true, nil
	}
	s.asked(o)
	err = o.inner.SendMsg(m)
	if err == io.EOF && !o.isSettled() {
		// gRPC returns io.EOF if the stream had already ended, so the message was not sent. If no
		// headers arrived either, another stream can take this one's place unnoticed.
		if md, bad := o.inner.Header(); md == nil && bad == nil && o.died() {
			return true, nil
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.repeats && err == nil {
		s.request = m
	} else {
		o.settled = true
	}
	return false, err
}

// replay sends on a new stream what the application sent on the one before: its request, and
// CloseSend.
func (s *stream) replay(inner grpc.ClientStream) error {
	s.mu.Lock()
	request, closed := s.request, s.closed
	s.mu.Unlock()
	if request == nil {
		return nil
	}
	if err := inner.SendMsg(request); err != nil && err != io.EOF { // on io.EOF RecvMsg returns the real error
		return err
	}
	if closed {
		return inner.CloseSend()
	}
	return nil
}

// cannotSend returns what grpc.ClientStream wants SendMsg to return on a stream that has failed.
func (s *stream) cannotSend() error {
	if s.desc.ClientStreams {
		return io.EOF
	}
	return nil
}

// CloseSend implements grpc.ClientStream.
func (s *stream) CloseSend() error {
	if s.repeats {
		s.sending.Lock()
		defer s.sending.Unlock()
		s.mu.Lock()
		o, sent := s.current, s.request != nil
		s.closed = true
		s.mu.Unlock()
		if sent && o != nil && !o.isDead() {
			return o.inner.CloseSend()
		}
		if sent {
			return nil // replay calls CloseSend on the next stream
		}
	}
	if o := s.settle(); o != nil {
		s.asked(o)
		return o.inner.CloseSend()
	}
	return nil
}

// Trailer implements grpc.ClientStream.
func (s *stream) Trailer() metadata.MD {
	if o := s.latest(); o != nil {
		return withoutBecause(o.inner.Trailer())
	}
	return nil
}

// latest returns the stream of the last attempt, dead or not, or nil if that attempt opened none.
func (s *stream) latest() *opened {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// Context implements grpc.ClientStream.
func (s *stream) Context() context.Context {
	if o := s.settle(); o != nil {
		return o.inner.Context()
	}
	return s.ctx
}
