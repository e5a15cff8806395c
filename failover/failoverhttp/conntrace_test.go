package failoverhttp

import (
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

func TestErrorsOfAClosedSpareConnection(t *testing.T) {
	spare := &connTrace{progress: progress{spare: true}}
	for cause, want := range map[error]bool{
		io.EOF:               true,
		syscall.ECONNRESET:   true,
		syscall.EPIPE:        true,
		syscall.Errno(10054): true,  // WSAECONNRESET
		io.ErrUnexpectedEOF:  false, // The server has begun a response.
		net.ErrClosed:        false, // This process has closed the connection.
	} {
		err := &net.OpError{Op: "read", Err: cause}
		if got := spare.hitClosedSpare(err); got != want {
			t.Errorf("hitClosedSpare(%v) = %t, want %t", err, got, want)
		}
		if !attempts.Broke(err) {
			t.Errorf("%v does not count as a broken connection", err)
		}
	}
}
