package failoverhttp

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"io"
	"strings"
)

// In gRPC-Web and in the streams of Connect, the messages and the trailer are frames in the body. A
// frame has one byte of flags, four bytes of length, and the payload. The body of a failed call usually
// has only the trailer, which Connect calls the end-of-stream message.

const (
	compressedFlag     = 0x01 // marks a compressed frame
	connectTrailerFlag = 0x02 // marks the trailer frame of Connect
	webTrailerFlag     = 0x80 // marks the trailer frame of gRPC-Web
	maxTrailerBytes    = 8192 // how much of a trailer is parsed
)

// newFrameParser returns a parser for a body with the given Content-Type, or nil if the trailer is not
// part of such a body.
func newFrameParser(contentType string) *frameParser {
	if strings.HasPrefix(contentType, connectStreamType) {
		return &frameParser{trailerFlag: connectTrailerFlag}
	}
	form, web := strings.CutPrefix(contentType, "application/grpc-web")
	if !web {
		return nil
	}
	return &frameParser{trailerFlag: webTrailerFlag, text: strings.HasPrefix(form, "-text")}
}

// frameParser incrementally parses the frames of a body to find its trailer.
type frameParser struct {
	trailerFlag byte // connectTrailerFlag or webTrailerFlag

	head       [5]byte // header of the current frame
	have       int     // bytes of head that have been read
	left       int64   // remaining payload bytes of the current frame
	sawMessage bool    // a complete message has been seen
	trailer    []byte

	text  bool   // the body is in base64
	group []byte // pending base64 characters, fewer than four
}

// feed parses the next part of the body. Base64 is decoded in groups of four characters, because
// there may be padding wherever the server has flushed.
func (f *frameParser) feed(p []byte) {
	if !f.text {
		f.parse(p)
		return
	}
	for _, c := range p {
		f.group = append(f.group, c)
		if len(f.group) == 4 {
			var plain [3]byte
			// The caller's own decoder reports errors.
			n, _ := base64.StdEncoding.Decode(plain[:], f.group)
			f.parse(plain[:n])
			f.group = f.group[:0]
		}
	}
}

// parse consumes the next decoded bytes.
func (f *frameParser) parse(p []byte) {
	for len(p) > 0 && !f.ended() {
		if f.have < len(f.head) {
			n := copy(f.head[f.have:], p)
			f.have, p = f.have+n, p[n:]
			if f.have == len(f.head) {
				f.left = int64(binary.BigEndian.Uint32(f.head[1:]))
			}
		} else {
			n := int(min(f.left, int64(len(p))))
			if f.head[0]&f.trailerFlag != 0 {
				f.trailer = append(f.trailer, p[:min(n, maxTrailerBytes-len(f.trailer))]...)
			}
			f.left, p = f.left-int64(n), p[n:]
		}
		if f.inMessage() && f.left == 0 {
			f.have, f.sawMessage = 0, true
		}
	}
}

// inMessage reports whether the current frame is known to be a message.
func (f *frameParser) inMessage() bool {
	return f.have == len(f.head) && f.head[0]&f.trailerFlag == 0
}

// ended reports whether the trailer is complete. Anything after it is ignored.
func (f *frameParser) ended() bool {
	return f.have == len(f.head) && f.head[0]&f.trailerFlag != 0 && f.left == 0
}

// known reports whether the first frame is a message, or a trailer that is complete.
func (f *frameParser) known() bool {
	return f.sawMessage || f.inMessage() || f.ended()
}

// status returns the grpc-status in the trailer, or "". The only supported compression is gzip.
func (f *frameParser) status() string {
	trailer := f.trailer
	if f.head[0]&compressedFlag != 0 {
		z, err := gzip.NewReader(bytes.NewReader(trailer))
		if err != nil {
			return ""
		}
		// A truncated trailer may still have the status.
		trailer, _ = io.ReadAll(io.LimitReader(z, maxTrailerBytes))
	}
	if f.trailerFlag == connectTrailerFlag {
		return statusInConnectTrailer(trailer)
	}
	return statusInWebTrailer(trailer)
}

// statusInWebTrailer returns the grpc-status in the trailer of gRPC-Web, or "".
func statusInWebTrailer(trailer []byte) string {
	for line := range bytes.Lines(trailer) {
		name, value, _ := strings.Cut(string(line), ":")
		if strings.EqualFold(name, grpcStatus) {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
