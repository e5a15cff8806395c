// Package backoff computes the delay before a retry: exponential backoff with jitter, bounded by
// the caller's deadline and by any delay that the server asked for.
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

// Values adds the longest waits before the first and before the last retry. It adds the
// longest wait that an endpoint may ask for, unless that is the default; -1 means that the
// endpoint's request is ignored.
func (b Backoff) Values(v coord.Values) coord.Values {
	v = v.Number("first wait", float64(b.Longest(1, 0))).Number("last wait", float64(b.Longest(many, 0)))
	if most := b.maxAsked(); most != b.defaultAsked() {
		v = v.Number("asked", float64(most))
	}
	return v
}
