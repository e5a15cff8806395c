package testserver

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// Question is what a scripted server is asked.
type Question struct {
	Name string // in lower case, with a dot at its end
	Type dnsmessage.Type
	TCP  bool
}

// Reply is what a scripted server answers. It leaves out records of another type than asked for.
type Reply struct {
	Records   []any // as for DNS.Set
	Code      dnsmessage.RCode
	Late      time.Duration
	Silent    bool // no response is sent
	Truncated bool // the UDP response is truncated, so the client must use TCP
}

// Script starts a name server on UDP and TCP at addr, which replies with what say returns. It ends
// with the test.
func Script(tb testing.TB, addr string, say func(Question) Reply) {
	tb.Helper()
	var listen net.ListenConfig
	c, err := listen.ListenPacket(tb.Context(), "udp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	l, err := listen.Listen(tb.Context(), "tcp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	var served sync.WaitGroup
	tb.Cleanup(func() {
		_, _ = c.Close(), l.Close()
		served.Wait()
	})
	served.Go(func() {
		for b := make([]byte, 1500); ; {
			n, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			question := string(b[:n])
			served.Go(func() {
				if out := reply(question, false, say); out != nil {
					_, _ = c.WriteTo(out, from)
				}
			})
		}
	})
	served.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			served.Go(func() {
				defer func() { _ = c.Close() }()
				_ = c.SetDeadline(time.Now().Add(time.Minute))
				size := make([]byte, 2)
				if _, err := io.ReadFull(c, size); err != nil {
					return
				}
				b := make([]byte, binary.BigEndian.Uint16(size))
				if _, err := io.ReadFull(c, b); err != nil {
					return
				}
				out := reply(string(b), true, say)
				_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(out))), out...))
			})
		}
	})
}

// reply returns the response to a query, or nil if none is to be sent.
func reply(question string, tcp bool, say func(Question) Reply) []byte {
	var m dnsmessage.Message
	if m.Unpack([]byte(question)) != nil || len(m.Questions) != 1 {
		return nil
	}
	q := m.Questions[0]
	r := say(Question{strings.ToLower(q.Name.String()), q.Type, tcp})
	time.Sleep(r.Late)
	if r.Silent {
		return nil
	}
	answer := message(m.Header, q, r.Code, bodies(r.Records))
	if r.Truncated && !tcp {
		answer.Truncated, answer.Answers = true, answer.Answers[:len(answer.Answers)/2]
	}
	out, _ := answer.Pack()
	return out
}
