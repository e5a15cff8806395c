package failoverhttp

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"io"
	"net/http"
	"strings"
)

// In gRPC-Web messages and the trailer are frames of the body: a byte of flags, four with the length, and the rest. That of a
// call which fails mostly has the trailer only.

const (
	webTrailer = 0x80 // the flag of the frame with the trailer
	webPacked  = 0x01 // that of a frame which is compressed
	webLongest = 8192 // bytes of a trailer that are looked at
)

// framesOf returns what follows the frames of a response, or nil if that is not by gRPC-Web.
func framesOf(resp *http.Response) *frames {
	form, web := strings.CutPrefix(resp.Header.Get("Content-Type"), "application/grpc-web")
	if !web {
		return nil
	}
	return &frames{text: strings.HasPrefix(form, "-text")}
}

// frames follows the frames of a body.
type frames struct {
	head    [5]byte // of the present frame
	have    int     // bytes of it
	left    int64   // bytes that follow in the present frame
	past    bool    // there was a message
	trailer []byte

	text  bool   // the body is in base64
	group []byte // of its characters, fewer than four
}

// follow takes in the next part of the body. Text is decoded group by group, since there may be padding wherever the server has flushed.
func (f *frames) follow(p []byte) {
	if !f.text {
		f.take(p)
		return
	}
	for _, c := range p {
		if f.group = append(f.group, c); len(f.group) == 4 {
			var plain [3]byte
			n, _ := base64.StdEncoding.Decode(plain[:], f.group) // the caller finds out what is wrong
			f.take(plain[:n])
			f.group = f.group[:0]
		}
	}
}

// take takes in the next bytes of the frames.
func (f *frames) take(p []byte) {
	for len(p) > 0 && !f.ended() {
		if f.have < len(f.head) {
			n := copy(f.head[f.have:], p)
			f.have, p = f.have+n, p[n:]
			if f.have == len(f.head) {
				f.left = int64(binary.BigEndian.Uint32(f.head[1:]))
			}
		} else {
			n := int(min(f.left, int64(len(p))))
			if f.head[0]&webTrailer != 0 {
				f.trailer = append(f.trailer, p[:min(n, webLongest-len(f.trailer))]...)
			}
			f.left, p = f.left-int64(n), p[n:]
		}
		if f.have == len(f.head) && f.left == 0 && f.head[0]&webTrailer == 0 {
			f.have, f.past = 0, true
		}
	}
}

// ended reports whether the trailer is complete. Nothing belongs behind it.
func (f *frames) ended() bool {
	return f.have == len(f.head) && f.head[0]&webTrailer != 0 && f.left == 0
}

// known reports whether the first frame is a message, or a trailer that is complete.
func (f *frames) known() bool {
	return f.past || f.ended() || f.have == len(f.head) && f.head[0]&webTrailer == 0
}

// status returns the grpc-status in the trailer, or nothing. Of compressions it knows gzip.
func (f *frames) status() string {
	trailer := f.trailer
	if f.head[0]&webPacked != 0 {
		z, err := gzip.NewReader(bytes.NewReader(trailer))
		if err != nil {
			return ""
		}
		trailer, _ = io.ReadAll(io.LimitReader(z, webLongest)) // its beginning may be enough
	}
	for line := range bytes.Lines(trailer) {
		name, value, _ := strings.Cut(string(line), ":")
		if strings.EqualFold(name, grpcStatus) {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
