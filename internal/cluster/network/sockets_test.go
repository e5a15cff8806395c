package network

import (
	"fmt"
	"log"
	"testing"

	"github.com/hashicorp/memberlist"
)

func loopback(tb testing.TB) (memberlist.Transport, string) {
	t, port, err := Sockets("127.0.0.1", 0, log.New(tb.Output(), "", 0))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = t.Shutdown() })
	return t, fmt.Sprint("127.0.0.1:", port)
}

func TestDatagramsShareNoBuffer(t *testing.T) {
	transport, addr := loopback(t)
	for _, text := range []string{"", "first", "second", "left unread at the shutdown"} {
		if _, err := transport.WriteTo([]byte(text), addr); err != nil {
			t.Fatal(err)
		}
	}
	a, b := <-transport.PacketCh(), <-transport.PacketCh()
	if string(a.Buf) != "first" || string(b.Buf) != "second" || a.From.String() != addr {
		t.Errorf("got %q from %v, and then %q", a.Buf, a.From, b.Buf)
	}
	if cap(a.Buf) > 64 {
		t.Errorf("a short datagram holds %d bytes", cap(a.Buf))
	}
}
