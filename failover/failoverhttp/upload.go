package failoverhttp

import (
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// A part of a body that the base has read has not been sent yet: the kernel buffers several
// megabytes, and accepts more only after it has sent a good part of them. While the network may
// still be sending them, the endpoint has not stalled. These constants estimate that time from the
// size of the buffers.
const (
	instantBytes         = 64 << 10  // take practically no time to send
	sendBufferBytes      = 2 << 20   // the kernel sends this much before it accepts more
	finalBufferBytes     = 8 << 20   // both kernels can hold this much once the whole body has been read
	uploadBytesPerSecond = 512 << 10 // assumed speed of the network
)

// flushTime estimates how long it may take to send the bytes that have been read so far.
func (u *upload) flushTime() time.Duration {
	bufferBytes := sendBufferBytes
	if u.all {
		bufferBytes = finalBufferBytes
	}
	return time.Duration(min(max(u.bytes-instantBytes, 0), bufferBytes)) * time.Second / uploadBytesPerSecond
}

// upload tracks how far the request body has been sent in one attempt, over all copies of the
// body that the base reads. It stops the clock of the call while the base waits for the caller to
// provide the next part.
type upload struct {
	mu      sync.Mutex
	clock   *attempts.Stopwatch // the call's clock; nil after the attempt, or if the call has none
	reading bool                // the base is waiting for the caller, and the clock is stopped
	failed  bool                // a Read failed, and not because of Close; or the length is wrong
	bytes   int                 // bytes read so far
	all     bool                // the whole body has been read
}

// beforeRead is called before the base reads the next part.
func (u *upload) beforeRead() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.reading = true
	if u.clock != nil {
		u.clock.Stop()
	}
}

// afterRead is called after the base has read n bytes. last means that the body has ended, and
// failed that it could not be read.
func (u *upload) afterRead(n int, last, failed bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.bytes += n
	u.all = u.all || last
	u.failed = u.failed || failed
	u.resume()
}

// resume restarts the clock if this body has stopped it. The timeout starts once everything that
// was read can have been sent.
func (u *upload) resume() {
	if u.reading && u.clock != nil {
		u.clock.RestartAfter(u.flushTime())
	}
	u.reading = false
}

func (u *upload) detach() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.resume()
	u.clock = nil
}

func (u *upload) hasFailed() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.failed
}
