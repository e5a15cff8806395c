package combinations

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"sync/atomic"
)

// kind is a kind of call. An entry point that lacks a kind makes a simple call instead.
type kind string

const (
	read       kind = "read"
	write      kind = "write"
	keyedWrite kind = "keyed write" // a POST with an Idempotency-Key
	events     kind = "events"      // a stream from the server
	duplex     kind = "duplex"      // a gRPC stream in both directions, or an HTTP response with gRPC's trailer
)

// mark is what a program tells the library about repeating a call.
type mark string

const (
	unmarked      mark = "unmarked"
	emptyKey      mark = "empty key"     // an Idempotency-Key without a value
	withResend    mark = "WithResend"    // of failovergrpc
	withoutResend mark = "WithoutResend" // of failovergrpc
)

// A call is one call of a program. Its requests carry its id, by which the servers find it.
type call struct {
	id               uint64
	service          *service
	kind             kind
	mark             mark
	upload, download int  // sizes in bytes
	rewinds          bool // its GetBody rewinds one reader, as that of connect-go does
	interrupts       bool // its caller closes the response's body during a Read
	nested           bool // a server or a cache makes it
	mustSucceed      bool // its caller waits for the whole result

	arrivals   atomic.Int64           // all its requests that have reached a server
	runs       atomic.Int64           // those that were not redirected
	finished   atomic.Bool            // a server has done all of its work
	serverName atomic.Pointer[string] // where it has run first
}

func (x *call) String() string {
	return fmt.Sprintf("call %d (%s, %s, %s, rewinds %t)", x.id, x.service.entry, x.kind, x.mark, x.rewinds)
}

func (s *service) newCall() *call {
	x := &call{id: uint64(s.w.calls.Add(1)), service: s}
	d := newDice(s.w.seed+1, x.id)
	x.kind = pick(d, read, read, read, write, write, keyedWrite, keyedWrite, events, duplex)
	x.mark = s.drawMark(d, x.kind)
	x.rewinds = d.chance(.3)
	x.interrupts = d.chance(.08)
	x.download = pick(d, 16, 16, 16, 16, 600, 6000)
	if x.kind == write || x.kind == keyedWrite {
		x.upload = pick(d, 16, 16, 600, 20<<10)
	}
	if s.large && d.chance(.1) {
		x.download = 200 << 10
		if x.upload > 0 {
			x.upload = drawLargeUpload(d)
		}
	}
	s.w.callsByID.Store(fmt.Sprint(x.id), x)
	return x
}

func (s *service) newNestedCall() *call {
	x := s.newCall()
	x.nested = true
	return x
}

func (s *service) drawMark(d dice, k kind) mark {
	if s.usesGRPC() {
		if k == write {
			return pick(d, unmarked, unmarked, withoutResend)
		}
		return pick(d, unmarked, withResend, withResend)
	}
	if s.usesHTTP() && k == write {
		return pick(d, unmarked, unmarked, emptyKey)
	}
	return unmarked
}

// drawLargeUpload sometimes returns the largest size that is buffered for a hedge, or a byte more.
func drawLargeUpload(d dice) int {
	if d.chance(.15) {
		return 4<<20 + d.IntN(2)
	}
	return 300 << 10
}

// mayRepeat reports whether the program or the protocol allows the call to run twice.
func (x *call) mayRepeat() bool {
	if x.service.usesGRPC() {
		return x.mark == withResend
	}
	return x.kind != write
}

// mayLeave reports whether the caller may stop reading the result.
func (x *call) mayLeave() bool { return !x.mustSucceed && !x.nested }

// findCall returns the call that a request names, or nil.
func (w *world) findCall(id string) *call {
	x, ok := w.callsByID.Load(id)
	if !ok {
		w.violate("request", "a request names the call %q", id)
		return nil
	}
	return x.(*call)
}

// recordRun counts a request as a run of the call, whatever the server responds: no response proves
// to a client that the work was not done.
func (x *call) recordRun() {
	if x.runs.Add(1) > 1 && !x.mayRepeat() {
		x.service.w.violate("twice", "%v has run twice", x)
	}
}

// recordServerName checks that a keyed write stays with the only provider that knows its key.
func (x *call) recordServerName(name string) {
	if x.kind != keyedWrite {
		return
	}
	x.serverName.CompareAndSwap(nil, &name)
	if first := *x.serverName.Load(); first != name {
		x.service.w.violate("names", "%v has run at %s and at %s", x, first, name)
	}
}

// Tags tell the contents of one call apart. The messages of a stream use their numbers.
const (
	requestTag  = 'q'
	responseTag = 'a'
	cacheTag    = 'k'
)

// content returns bytes that differ for each id, tag and position.
func content(id uint64, tag byte, size int) []byte {
	b := make([]byte, size+8)
	for i := 0; i < size; i += 8 {
		binary.LittleEndian.PutUint64(b[i:], id<<32|uint64(tag)<<24|uint64(i/8))
	}
	return b[:size]
}

func (x *call) request() []byte  { return content(x.id, requestTag, x.upload) }
func (x *call) response() []byte { return content(x.id, responseTag, x.download) }

// checkRequest checks what has been read from the request's body. err has ended the reading.
func (x *call) checkRequest(got []byte, err error) {
	if !isIntact(got, x.request(), err) {
		x.service.w.violate("request", "%v: its body has %d of %d bytes, or wrong ones, and the error %v", x, len(got), x.upload, err)
	}
}

// isIntact reports whether got is want or, if err has ended the reading, its beginning.
func isIntact(got, want []byte, err error) bool {
	if err != nil {
		return bytes.HasPrefix(want, got)
	}
	return bytes.Equal(got, want)
}

// privateText stands for a customer's data, which servers and programs put into the call's errors.
func (x *call) privateText() string { return fmt.Sprintf("customer%d;", x.id) }

var anyPrivateText = regexp.MustCompile(`customer\d+;`)

// fail adds the call's private text to an error.
func (x *call) fail(err error) error { return fmt.Errorf("%s %w", x.privateText(), err) }

// errorPage repeats the call's private text up to a size.
func (x *call) errorPage(size int) []byte {
	text := []byte(x.privateText())
	return bytes.Repeat(text, size/len(text)+1)[:size]
}

// checkPrivacy checks that the call's error, and each error in it, quotes no other call.
func (x *call) checkPrivacy(err error) {
	if err == nil {
		return
	}
	for _, text := range anyPrivateText.FindAllString(err.Error(), -1) {
		if text != x.privateText() {
			x.service.w.violate("foreign", "%v has the error %q", x, err)
		}
	}
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		x.checkPrivacy(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range err.Unwrap() {
			x.checkPrivacy(inner)
		}
	}
}
