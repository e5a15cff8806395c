package testserver

import (
	"io"
	"net"

	"golang.org/x/net/http2"
)

// ServeRefusing refuses all requests on a connection until it is closed, and calls request for each
// of them.
func ServeRefusing(c net.Conn, request func()) {
	serve(c, func(f *http2.Framer, got http2.Frame) error {
		if _, ok := got.(*http2.HeadersFrame); !ok {
			return nil
		}
		request()
		return f.WriteRSTStream(got.Header().StreamID, http2.ErrCodeRefusedStream)
	})
}

// RefuseFirst refuses the first n requests on a connection, and answers all others with status 200.
func RefuseFirst(c net.Conn, n int) {
	serve(c, func(f *http2.Framer, got http2.Frame) error {
		if _, ok := got.(*http2.HeadersFrame); !ok {
			return nil
		}
		n--
		if n >= 0 {
			return f.WriteRSTStream(got.Header().StreamID, http2.ErrCodeRefusedStream)
		}
		ok := []byte{0x88} // :status 200
		return f.WriteHeaders(http2.HeadersFrameParam{StreamID: got.Header().StreamID, BlockFragment: ok, EndStream: true, EndHeaders: true})
	})
}

// RefuseAndLeave acts like a server that is shutting down. Once the first request has arrived in
// full, it calls leaving and sends a GOAWAY frame that says that no request was processed.
func RefuseAndLeave(c net.Conn, leaving func()) {
	serve(c, func(f *http2.Framer, got http2.Frame) error {
		switch got.(type) {
		case *http2.HeadersFrame, *http2.DataFrame:
			if got.Header().Flags.Has(http2.FlagDataEndStream) { // headers have the same flag
				leaving()
				return f.WriteGoAway(0, http2.ErrCodeNo, nil)
			}
		}
		return nil
	})
}

// serve hands all frames but settings to handle until the connection is closed.
func serve(c net.Conn, handle func(*http2.Framer, http2.Frame) error) {
	if _, err := io.ReadFull(c, make([]byte, len(http2.ClientPreface))); err != nil {
		return
	}
	f := http2.NewFramer(c, c)
	for err := f.WriteSettings(); err == nil; {
		var got http2.Frame
		if got, err = f.ReadFrame(); err != nil {
			return
		}
		if s, ok := got.(*http2.SettingsFrame); !ok {
			err = handle(f, got)
		} else if !s.IsAck() {
			err = f.WriteSettingsAck()
		}
	}
}
