package backoff

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// These are the defaults of retry.Policy. Members report them to each other as part of their
// policy, so a release that changes one is reported as configuration drift during its rollout.
const (
	DefaultBaseDelay     = 10 * time.Millisecond
	DefaultMaxDelay      = 2 * time.Second
	DefaultMaxRetryAfter = 10 * time.Second
)

// Values adds the longest delays before the first and the last retry to v. It also adds
// MaxRetryAfter, unless that is the default; -1 means that the endpoint's request is ignored. The
// names are hashed and compared between releases, and must not change.
func (b Backoff) Values(v coord.Values) coord.Values {
	v = v.Number("first wait", float64(b.Longest(1, 0))).Number("last wait", float64(b.Longest(maxDoublings, 0)))
	if limit := b.maxRetryAfter(); limit != b.defaultMaxRetryAfter() {
		v = v.Number("asked", float64(limit))
	}
	if b.Min > 0 {
		v = v.Number("minimum delay", float64(b.Min))
	}
	return v
}
