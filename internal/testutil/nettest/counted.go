package nettest

import (
	"log"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
)

// Meter counts the traffic of all transports that were opened through Over. The zero value is ready
// to use. All methods are safe for concurrent use.
type Meter struct {
	packets, bytes, streams, streamed atomic.Uint64
}

// Sent has the totals of a Meter.
type Sent struct {
	Packets uint64
	Bytes   uint64 // of packets and streams, without the headers of IP, UDP and TCP
	Streams uint64
}

// Sent returns what all members have sent so far.
func (m *Meter) Sent() Sent {
	return Sent{m.packets.Load(), m.bytes.Load() + m.streamed.Load(), m.streams.Load()}
}

// Over returns an Opener that opens transports with open and counts what is sent over them.
func (m *Meter) Over(open network.Opener) network.Opener {
	return func(host string, port int, logger *log.Logger) (memberlist.Transport, int, error) {
		inner, port, err := open(host, port, logger)
		if err != nil {
			return nil, 0, err
		}
		return &meteredTransport{inner, m}, port, nil
	}
}

type meteredTransport struct {
	memberlist.Transport
	meter *Meter
}

func (t *meteredTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	t.meter.packets.Add(1)
	t.meter.bytes.Add(uint64(len(b)))
	return t.Transport.WriteTo(b, addr)
}

func (t *meteredTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	c, err := t.Transport.DialTimeout(addr, timeout)
	if err != nil {
		return nil, err
	}
	t.meter.streams.Add(1)
	return &stream{c, t.meter}, nil
}

// stream is the dialling end of a connection. It counts the bytes in both directions.
type stream struct {
	net.Conn
	meter *Meter
}

func (s *stream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	s.meter.streamed.Add(uint64(max(n, 0)))
	return n, err
}

func (s *stream) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b)
	s.meter.streamed.Add(uint64(max(n, 0)))
	return n, err
}
