package proxy

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// TestProxy checks what the proxy forwards under each fault.
func TestProxy(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { defer c.Close(); _, _ = io.Copy(c, c) }()
		}
	}()
	p, err := New(l.Addr().String(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	dial := func() net.Conn {
		t.Helper()
		c, err := net.Dial("tcp", p.Addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	echo := func(c net.Conn, within time.Duration) error {
		_ = c.SetDeadline(time.Now().Add(within))
		if _, err := c.Write([]byte("x")); err != nil {
			return err
		}
		_, err := io.ReadFull(c, make([]byte, 1))
		return err
	}
	late := func(err error) bool { var n net.Error; return errors.As(err, &n) && n.Timeout() }
	const ample = 10 * time.Second

	c := dial()
	if err := echo(c, ample); err != nil {
		t.Fatal(err)
	}
	p.Set(Fault{Delay: 50 * time.Millisecond})
	began := time.Now()
	if err := echo(c, ample); err != nil || time.Since(began) < 100*time.Millisecond {
		t.Errorf("late: %v after %v", err, time.Since(began))
	}
	p.Set(Fault{Stall: Always})
	if err := echo(c, 100*time.Millisecond); !late(err) {
		t.Errorf("stalled: %v", err)
	}
	p.Set(Fault{})
	_ = c.SetDeadline(time.Now().Add(ample))
	if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
		t.Errorf("after the stall: %v", err)
	}
	p.Set(Fault{Reset: 1})
	if err := echo(c, ample); err == nil || late(err) {
		t.Errorf("reset: %v", err)
	}
	p.Set(Fault{})
	c = dial()
	if err := echo(c, ample); err != nil {
		t.Fatal(err)
	}
	p.Set(Fault{Refuse: true})
	if err := echo(c, ample); err == nil || late(err) {
		t.Errorf("refused, an old connection: %v", err)
	}
	if c, err := net.Dial("tcp", p.Addr); err == nil { // The dial itself may fail.
		if err := echo(c, ample); err == nil || late(err) {
			t.Errorf("refused, a new connection: %v", err)
		}
		c.Close()
	}
	p.Set(Fault{Stall: Always})
	_ = echo(dial(), 10*time.Millisecond) // A stalled connection must not delay close.
}
