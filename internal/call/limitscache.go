package call

import (
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// LimitsCache holds the Limits of an entry point's calls without options. It allocates nothing until
// a call needs them. The zero LimitsCache is empty, and it is safe for concurrent use.
type LimitsCache struct {
	entry atomic.Pointer[cachedLimits]
}

type cachedLimits struct {
	key    limitsKey
	limits Limits
}

// limitsKey is everything besides the Terms that Resolve reads. Another group that shares the budget
// can change its rules under the same Policy.
type limitsKey struct {
	policy *Policy
	fixed  bool // see budget.Budget.Fixed
}

// Start has the effect of l.Start.
func (c *LimitsCache) Start(l *Loop, p *Policy, t *attempts.Terms) {
	b := p.Budget.Core()
	if b == nil || !t.IsDefault() {
		l.Start(p, t)
		return
	}
	key := limitsKey{p, b.Fixed()}
	e := c.entry.Load()
	if e == nil || e.key != key {
		e = &cachedLimits{key: key}
		e.limits.Resolve(&p.Settings, t, b)
		c.entry.Store(e)
	}
	l.Policy = p
	l.Terms = t
	l.Limits = e.limits
}
