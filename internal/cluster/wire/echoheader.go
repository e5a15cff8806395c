package wire

import (
	"cmp"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// echoHeader is the section that precedes the content of an Echo.
type echoHeader struct {
	service string // always echoService
	nonce   uint64
}

func (h *echoHeader) fields(c *codec, kind Kind) {
	c.name("service", &h.service, coord.MaxName)
	c.number("nonce", &h.nonce)
	if kind == KindEchoResponse {
		c.retired("amount")
	}
}

// appendEchoHeader appends the beginning of an Echo to dst. On error it returns dst unchanged.
func appendEchoHeader(dst []byte, kind Kind, echo *Echo) ([]byte, error) {
	var e Encoder
	var c codec
	e.begin(kind, 0, Origin{Member: echo.Member})
	h := echoHeader{echoService, echo.Nonce}
	h.fields(&c, kind)
	if err := cmp.Or(e.err, c.err); err != nil {
		return dst, err
	}
	e.close()
	return appendSection(append(dst, e.msg...), tagEchoHeader, c.b), nil
}

// readEchoSections reads the header of an Echo, and returns its content as a subslice of b.
func (e *envelope) readEchoSections(kind Kind, b []byte, h *echoHeader) (content []byte, err *Error) {
	err = e.message(b, func(tag uint64, repeated bool, payload []byte) (bool, *Error) {
		switch {
		case tag == tagEcho:
			content = payload
			return false, nil
		case tag != tagEchoHeader:
			return false, nil
		case repeated:
			return true, errorf(NonCanonical, "two headers")
		}
		c := codec{b: payload, reads: true}
		h.fields(&c, kind)
		return true, c.err
	})
	return content, err
}
