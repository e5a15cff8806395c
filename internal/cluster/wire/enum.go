package wire

import (
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// enum describes an enumeration, such as the retry mode, to which later releases may add values.
// The first release refuses a whole message with an unknown value, so a row holds the value twice.
// In the original field, which every release reads, a later value is replaced by the most
// restrictive one of the first release. The exact value follows among the optional numbers at the
// end, if it was added later.
type enum struct {
	what   string
	strict uint64 // the last value of the first release, which is its most restrictive one
	last   uint64 // the last value that this build knows
}

var (
	modes  = enum{"mode", uint64(inspect.RetryNone), uint64(coord.LastMode)}
	states = enum{"state", uint64(Throttled), uint64(LastState)}
)

// compatible reads or writes the original field. An unknown value reads as the most restrictive.
func (e enum) compatible(c *codec, v *uint64) {
	n := min(*v, e.strict)
	switch {
	case !c.reads && *v > e.last:
		c.fail(BadValue, "%s is %d; the last is %d", e.what, *v, e.last)
	case !c.reads:
		c.put(n)
	default:
		n = c.next(e.what)
		if n > e.strict {
			n = e.strict
			c.unknown = true
		}
		*v = n
	}
}

// exact reads or writes the optional field, which holds a value added after the first release and
// is 0 for any other. When reading, v holds the value of the original field, and keeps it if the
// optional one is 0 or unknown to this build.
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
