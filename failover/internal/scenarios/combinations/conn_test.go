package combinations

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// This file has a TCP connection in memory. Unlike those of package nettest, it can be reset or lose
// its packets while it is open, and returns the kernel's errors, by which the library decides whether
// a request was sent.

// A pipe is one direction of a connection.
type pipe struct {
	capacity int // Writes block while this much is unread.

	mu       sync.Mutex
	changed  sync.Cond
	data     []byte
	dropping bool  // Writes vanish, and neither end learns that the other has closed.
	readErr  error // follows data
	writeErr error

	readDeadline, writeDeadline deadline
}

type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

func newPipe(capacity int) *pipe {
	p := &pipe{capacity: capacity}
	p.changed.L = &p.mu
	return p
}

// update runs f under the lock, and wakes the reader and the writer.
func (p *pipe) update(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	p.changed.Broadcast()
}

func (p *pipe) setDeadline(d *deadline, at time.Time) {
	p.update(func() {
		if d.timer != nil {
			d.timer.Stop()
		}
		*d = deadline{at: at}
		if at.After(time.Now()) {
			d.timer = time.AfterFunc(time.Until(at), func() { p.update(func() {}) })
		}
	})
}

func (p *pipe) read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case p.readDeadline.passed():
			return 0, os.ErrDeadlineExceeded
		case len(p.data) > 0:
			n := copy(b, p.data)
			p.data = p.data[n:]
			p.changed.Broadcast()
			return n, nil
		case p.readErr != nil:
			return 0, p.readErr
		}
		p.changed.Wait()
	}
}

func (p *pipe) write(b []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case p.writeErr != nil:
			return p.writeErr
		case p.writeDeadline.passed():
			return os.ErrDeadlineExceeded
		case p.dropping:
			return nil
		case len(p.data) < p.capacity:
			p.data = append(p.data, b...)
			p.changed.Broadcast()
			return nil
		}
		p.changed.Wait()
	}
}

func (p *pipe) closeReader() {
	p.update(func() {
		p.data = nil
		p.readErr = net.ErrClosed
		if !p.dropping && p.writeErr == nil {
			p.writeErr = os.NewSyscallError("write", syscall.EPIPE)
		}
	})
}

func (p *pipe) closeWriter() {
	p.update(func() {
		p.writeErr = net.ErrClosed
		if !p.dropping && p.readErr == nil {
			p.readErr = io.EOF
		}
	})
}

func (p *pipe) reset() {
	p.update(func() {
		if p.readErr == nil {
			p.data = nil
			p.readErr = os.NewSyscallError("read", syscall.ECONNRESET)
		}
		if p.writeErr == nil {
			p.writeErr = os.NewSyscallError("write", syscall.ECONNRESET)
		}
	})
}

func (p *pipe) dropPackets() { p.update(func() { p.dropping = true }) }

// A conn is one end of a connection.
type conn struct {
	host          *host
	in, out       *pipe
	local, remote net.Addr
}

func (c *conn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.read(b)
	if err == nil || err == io.EOF {
		return n, err
	}
	return n, c.opError("read", err)
}

func (c *conn) Write(b []byte) (int, error) {
	if err := c.out.write(b); err != nil {
		return 0, c.opError("write", err)
	}
	return len(b), nil
}

func (c *conn) Close() error {
	c.in.closeReader()
	c.out.closeWriter()
	c.host.forget(c)
	return c.SetDeadline(time.Time{}) // This stops the timers.
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.readDeadline, t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.setDeadline(&c.out.writeDeadline, t)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}
