package failoverhttp

import (
	"errors"
	"hash/crc32"
	"io"
	"net/http"
)

var errBodyChanged = errors.New("failoverhttp: the request's GetBody has returned different bytes")

// bufferReader is one reader of a hedgeBuffer.
type bufferReader struct {
	buffer *hedgeBuffer
	hedge  bool
	send   int // unused for a hedge
	offset int64
	sum    uint32        // the checksum of the bytes before offset
	own    io.ReadCloser // the source from which it continues without the buffer
	closed bool

	// inUse is set for the Body of a send, and for a result of the base's GetBody from its first
	// Read. The base may forget such a result, which must keep neither the data nor the source.
	// It is never set for such a result if the source is a file: the base may also read only the
	// beginning, and the file must be closed all the same.
	inUse bool
}

func (r *bufferReader) Read(p []byte) (n int, err error) {
	b := r.buffer
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.file == nil {
		r.inUse = true
	}
	for {
		if err := r.failure(); err != nil {
			return 0, err
		}
		switch {
		case r.own != nil:
			b.unlocked(func() { n, err = r.own.Read(p) })
			return n, err
		case r.offset == 0 && b.isCutOff(): // A new copy need not equal the buffer.
			err = r.reopen()
		case b.hasOpenFile():
			return r.readFile(p)
		case r.isBehind():
			n = copy(p, b.buf.data[r.offset:])
			r.advance(p[:n])
			return n, nil
		case b.err == io.EOF:
			r.continueWith(http.NoBody)
		case b.err != nil:
			return 0, b.err
		case b.filling:
			err = b.await(b.shared.x.req.Context(), r.canProceed)
		case b.source == nil:
			err = r.reopen()
		case r.mayTakeOver():
			r.takeOver()
		default:
			b.filling = true
			go b.fill(b.source, max(len(p), 1))
		}
		if err != nil {
			return 0, err
		}
	}
}

func (r *bufferReader) Close() (err error) {
	b := r.buffer
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.closed {
		return nil
	}
	r.closed = true
	b.changed.Broadcast()
	b.freeIfUnused()
	if r.own != nil {
		b.unlocked(func() { err = r.own.Close() })
	}
	return err
}

// The methods below need the hedgeBuffer's mutex.

// failure returns why r must not deliver any more, or nil.
func (r *bufferReader) failure() error {
	switch {
	case r.closed:
		return http.ErrBodyReadAfterClose
	case !r.hedge && r.send != r.buffer.send:
		return errBodyRewound
	case r.own != nil:
		return nil
	case r.buffer.file != nil && r.buffer.ended:
		return nil // A copy is opened only after the file is closed, so it disturbs no other attempt.
	case r.hedge && r.buffer.retired:
		return errBodyTooLarge
	}
	return nil
}

// readFile reads from the file that takes the place of the buffer. It never reports a
// premature end, even if a retry closes the file meanwhile.
func (r *bufferReader) readFile(p []byte) (n int, err error) {
	b := r.buffer
	position := b.file.from + r.offset
	b.unlocked(func() { n, err = b.file.at.ReadAt(p, position) })
	if !b.hasOpenFile() {
		return 0, nil // It was closed meanwhile. The next Read fails, or opens a copy.
	}
	r.advance(p[:n])
	if err == io.EOF {
		r.continueWith(http.NoBody)
	}
	return n, err
}

// advance records that r has delivered p.
func (r *bufferReader) advance(p []byte) {
	r.offset += int64(len(p))
	r.sum = crc32.Update(r.sum, crc32.IEEETable, p)
}

// hasLeft reports whether r will never read the buffer again.
func (r *bufferReader) hasLeft() bool { return r.own != nil || r.failure() != nil }

// isBehind reports whether the buffer has data that r has not delivered.
func (r *bufferReader) isBehind() bool { return r.offset < int64(len(r.buffer.buf.data)) }

func (r *bufferReader) canProceed() bool {
	return !r.buffer.filling || r.isBehind() || r.failure() != nil
}

// mayTakeOver reports whether r can continue with the source, and no other attempt needs that.
func (r *bufferReader) mayTakeOver() bool {
	b := r.buffer
	switch {
	case b.source == nil, b.file != nil, b.filling, r.isBehind(), !r.inUse:
		return false
	case b.retired:
		return true
	}
	return b.ended && len(b.readers) == 1
}

func (r *bufferReader) takeOver() {
	source := r.buffer.source
	r.buffer.source = nil
	r.continueWith(source)
}

// continueWith makes r independent of the buffer.
func (r *bufferReader) continueWith(source io.ReadCloser) {
	r.own = source
	r.buffer.freeIfUnused()
}

// reopen gives r a source of its own, at its offset. That is needed if the base reads a large body
// twice, for example to sign it, or if it reads a copy of a file after that has been closed.
func (r *bufferReader) reopen() (err error) {
	b := r.buffer
	var source io.ReadCloser
	b.unlocked(func() { source, err = openAfter(b.open, r.offset, r.sum) })
	if err != nil {
		return err
	}
	if r.closed {
		b.unlocked(func() { _ = source.Close() })
		return http.ErrBodyReadAfterClose
	}
	r.continueWith(source)
	return nil
}

// openAfter opens a body and skips its first bytes. It compares their checksum, because copies may
// differ, as multipart messages with random boundaries do.
func openAfter(open bodyOpener, offset int64, sum uint32) (io.ReadCloser, error) {
	body, err := open()
	if err != nil {
		return nil, err
	}
	skipped := crc32.NewIEEE()
	_, err = io.Copy(skipped, io.LimitReader(body, offset))
	if err == nil && skipped.Sum32() != sum {
		err = errBodyChanged
	}
	if err != nil {
		_ = body.Close()
		return nil, err
	}
	return body, nil
}
