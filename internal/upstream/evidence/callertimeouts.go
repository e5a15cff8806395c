package evidence

import (
	"cmp"
	"math"
	"time"
)

// timeoutMemory is the number of successes with shorter timeouts after which a timeout is forgotten,
// such as that of a single call at start-up.
const timeoutMemory = 32

// CallerTimeouts tracks the longest timeout among the callers of recent successful attempts. A caller
// with a much shorter one may give up at a healthy endpoint. It is not safe for concurrent use.
type CallerTimeouts struct {
	longest time.Duration
	shorter int // successes in a row with a clearly shorter timeout
}

// Add records the timeout of a successful attempt, which is 0 if its caller had none.
func (c *CallerTimeouts) Add(timeout time.Duration) {
	timeout = cmp.Or(timeout, math.MaxInt64)
	if c.Outlast(timeout) && c.shorter < timeoutMemory {
		c.shorter++
		return
	}
	*c = CallerTimeouts{longest: timeout}
}

// Longest returns the longest timeout, or 0 before the first success.
func (c *CallerTimeouts) Longest() time.Duration { return c.longest }

// Outlast reports whether some callers would have waited clearly longer than d.
func (c *CallerTimeouts) Outlast(d time.Duration) bool { return d < c.longest/4*3 }
