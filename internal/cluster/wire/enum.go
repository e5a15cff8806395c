package wire

import (
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// enum describes a kind of value, such as a mode, to which later releases may add. The first
// release refuses a whole message if it does not know one of the values. Therefore a row holds
// such a value twice. In the old place, which every release reads, any value added after the
// first release is replaced by the most restrictive one of the first release. The exact value
// follows among the optional numbers at the end, if it was added later.
type enum struct {
	what   string
	strict uint64 // the last value of the first release, which is its most restrictive one
	last   uint64 // the last value that this build knows
}

var (
	modes  = enum{"mode", uint64(coord.RetryNone), uint64(coord.LastMode)}
	states = enum{"state", uint64(Dim), uint64(LastState)}
)

// careful is the value in the old place. An unknown one reads as the most restrictive.
func (e enum) careful(c *codec, v *uint64) {
	n := min(*v, e.strict)
	switch {
	case !c.reads && *v > e.last:
		c.fail(BadValue, "%s is %d; the last is %d", e.what, *v, e.last)
	case !c.reads:
		c.put(n)
	default:
		if n = c.next(e.what); n > e.strict {
			n, c.unknown = e.strict, true
		}
		*v = n
	}
}

// exact is a value that was added after the first release, and 0 for any other. When it is read, v has the one from the old place, and
// keeps it if there is no other, or if this build does not know that.
func (e enum) exact(c *codec, v *uint64) {
	if !c.reads {
		if *v <= e.strict {
			c.put(0)
		} else {
			c.put(*v)
		}
		return
	}
	switch n := c.next(e.what); {
	case n == 0:
	case n > e.strict && n <= e.last && *v == e.strict:
		*v = n
	default:
		c.unknown = true
	}
}
