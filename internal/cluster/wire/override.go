package wire

import (
	"encoding/hex"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Limits of an override.
const (
	MaxAuthor   = 64  // bytes
	MaxReason   = 256 // bytes
	overrideID  = 16
	maxUnixTime = 1 << 40
)

// An override message consists of the usual kind and version, followed by one block that its author
// has signed. Members relay it byte for byte.

// AppendOverride appends a message that carries a signed override.
func AppendOverride(dst, signed []byte) []byte {
	return append(append(dst, byte(KindOverride), Version), signed...)
}

// Override returns the signed override in a message, as a subslice of b. It returns false if b is
// not an override.
func Override(b []byte) (signed []byte, ok bool) {
	if checkHeader(b) != nil || Kind(b[0]) != KindOverride {
		return nil, false
	}
	return b[headerSize:], true
}

// AppendOverrideBody appends the part of an override that is signed, whatever its kind. Times are
// truncated to seconds.
func AppendOverrideBody(dst []byte, o *inspect.Override) ([]byte, error) {
	id, err := hex.DecodeString(o.ID)
	if err != nil || len(id) != overrideID || hex.EncodeToString(id) != o.ID {
		return dst, errorf(BadName, "ID is not %d lower-case hexadecimal digits; leave it empty for a new override", 2*overrideID)
	}
	c := codec{b: append(dst, id...)}
	overrideFields(&c, o)
	if c.err != nil {
		return dst, c.err
	}
	return c.b, nil
}

func overrideFields(c *codec, o *inspect.Override) {
	c.number("version", &o.Version)
	upTo(c, "kind", &o.Kind, math.MaxUint8)
	c.name("service", &o.Service, coord.MaxName)
	c.zone("endpoint", &o.Endpoint)
	c.name("author", &o.Author, MaxAuthor)
	c.name("reason", &o.Reason, MaxReason)
	c.unix("issued", &o.Issued)
	c.unix("expires", &o.Expires)
	c.flag("revoked", &o.Revoked)
	switch {
	case c.err != nil:
	case o.Kind == 0:
		c.fail(BadValue, "kind 0")
	case o.Endpoint == "" && model.NeedsEndpoint(o.Kind):
		c.fail(BadName, "endpoint is empty; an override of kind %s must name one", o.Kind)
	}
}

// unix reads or writes a time in whole seconds.
func (c *codec) unix(what string, t *time.Time) {
	s := uint64(t.Unix())
	if c.reads {
		s = 0
	}
	upTo(c, what, &s, maxUnixTime)
	if c.reads {
		*t = time.Unix(int64(s), 0).UTC()
	}
}

// DecodeOverrideBody reads what AppendOverrideBody has written. It skips fields that a later
// release has added.
func DecodeOverrideBody(b []byte) (*inspect.Override, error) {
	o, _, err := decodeOverrideBody(b)
	return o, err
}

// decodeOverrideBody is like DecodeOverrideBody, but also reports whether anything was unknown to
// this build or not in its canonical form.
func decodeOverrideBody(b []byte) (o *inspect.Override, unknown bool, err error) {
	if len(b) < overrideID {
		return nil, false, errorf(Truncated, "ID")
	}
	o = &inspect.Override{ID: hex.EncodeToString(b[:overrideID])}
	c := codec{b: b[overrideID:], reads: true}
	overrideFields(&c, o)
	if c.err != nil {
		return nil, false, c.err
	}
	return o, c.unknown || len(c.b) > 0, nil
}
