package failovergrpc

import (
	"io"
	"sync"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// gRPC can report a proper end for a stream that has failed. It resends a refused stream during a
// read. If the server ends the new stream before the messages are written again, the read returns
// the io.EOF of that write, and OnFinish gets no error. Only a second read has the real result.
//
// This file makes that read, and keeps the false end from the application and from the group.

// mayEndFalsely reports whether a proper end of the stream needs a second read to confirm it.
func (o *streamAttempt) mayEndFalsely() bool {
	if o.saw(seenHandler) {
		return o.saw(seenResent) && !o.saw(seenMessage)
	}
	return !o.hasResponse() // Nothing shows whether gRPC has resent it.
}

// finished is the OnFinish of the stream.
func (o *streamAttempt) finished(err error) {
	if o.abandoning.Load() {
		return // The read that has found the second reply ends the stream.
	}
	if err == nil && o.mayEndFalsely() && o.reads.deferEnd() {
		return
	}
	o.ended(err)
}

// recvMsg is RecvMsg without false ends. If it returns an error, the caller ends the stream.
func (o *streamAttempt) recvMsg(m any) error {
	o.reads.begin()
	err := o.inner.RecvMsg(m)
	if err == io.EOF && o.mayEndFalsely() {
		err = o.inner.RecvMsg(m)
	}
	if err != nil && o.life.CancelFunc() != nil && isSecondReply(status.Convert(err)) {
		o.abandon(m)
	}
	if mustEnd := o.reads.end(); mustEnd && err == nil {
		o.ended(nil)
	}
	return err
}

// abandon ends a stream that gRPC has left open after a second reply. It reads until gRPC has
// finished the stream, because gRPC then writes the trailer that the retry loop is about to read.
func (o *streamAttempt) abandon(m any) {
	o.abandoning.Store(true)
	o.life.End()
	for {
		err := o.inner.RecvMsg(m)
		if err != nil && !isSecondReply(status.Convert(err)) {
			return
		}
	}
}

// awaitHeader is Header without false ends. It cannot ask for the status, which could cost the
// application a message. But a server that ends a stream properly has sent headers, or else a
// trailer with the content type.
func (o *streamAttempt) awaitHeader() (metadata.MD, error) {
	o.reads.begin()
	md, err := o.inner.Header()
	if mustEnd := o.reads.end(); !mustEnd {
		return md, err
	}
	md, err = o.inner.Header()
	if md == nil && len(o.trailer) == 0 {
		o.ended(errCutShort)
	} else {
		o.ended(nil) // RecvMsg returns any other status.
	}
	return md, err
}

// reads tracks the application's calls of RecvMsg and Header, which may be concurrent.
type reads struct {
	mu       sync.Mutex
	active   int
	deferred bool // the last active read must end the stream
}

func (r *reads) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active++
}

// deferEnd leaves the end of the stream to the active reads. It returns false if there are none.
func (r *reads) deferEnd() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deferred = r.active > 0
	return r.deferred
}

// end reports whether this read must end the stream.
func (r *reads) end() (mustEnd bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active--
	return r.deferred && r.active == 0
}
