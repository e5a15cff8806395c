package nettest

import (
	"io"
	"net"
)

// PipeDeadlines gives accepted connections the deadlines of net.Pipe. A deadline of bufconn can fire after
// it was cleared, and an HTTP/1 server then cancels all further requests on that connection.
func PipeDeadlines(l net.Listener) net.Listener { return pipedListener{l} }

type pipedListener struct{ net.Listener }

func (l pipedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	go forward(far, conn)
	go forward(conn, far)
	return near, nil
}

func forward(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
}
