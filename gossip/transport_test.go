package gossip

import (
	"io"
	"net"
	"testing"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// TestLabelMismatches checks that a connection that closes before naming its cluster is not counted
// as a label mismatch. Such connections come from crashing members and from port checks.
func TestLabelMismatches(t *testing.T) {
	m := join(t, Config{Cluster: "test"})
	for _, test := range []struct {
		says      string
		strangers uint64
	}{
		{"", 0},
		{"\xf4", 0},
		{"\xf4\x04te", 0},
		{"\xf4\x04test", 0},
		{"\xf4\x04text", 1},
		{"\xf4\x05tests", 2},
		{"\xf4\x00", 2}, // no member sends this
		{"\x06 of no cluster", 3},
	} {
		c, err := net.Dial("tcp", m.Addr())
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range []byte(test.says) { // it may arrive byte by byte
			if _, err := c.Write([]byte{b}); err != nil {
				break
			}
		}
		if err := c.(*net.TCPConn).CloseWrite(); err != nil {
			t.Logf("%q: %v", test.says, err)
		}
		_, _ = io.Copy(io.Discard, c) // until the other side closes the connection
		_ = c.Close()
		if n := diagnostics.Of(m).Health().LabelMismatches; n != test.strangers {
			t.Errorf("after %q: %d strangers, want %d", test.says, n, test.strangers)
		}
	}
}
