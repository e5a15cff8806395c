package ledger

import (
	"github.com/murmuration-go/murmuration/internal/joint"
)

// Values adds the rules with their defaults filled in; see joint.Values. A burst of 0
// follows the traffic, and one of -1 means none.
func (r Rules) Values(v joint.Values) joint.Values {
	burst := r.Burst
	if burst < 0 {
		burst = -1
	}
	if r.MaxRatio != 0 {
		v = v.Number("most", max(r.MaxRatio, 0))
	}
	return v.
		Number("per second", r.PerSecond).
		Number("ratio", orDefault(r.Ratio, DefaultRatio)).
		Number("burst", burst).
		Number("stipend", orDefault(r.Stipend, DefaultStipend)).
		Number("members", float64(r.MaxMembers))
}

// Values adds the longest waits before the first and before the last retry. It adds the
// longest wait that an endpoint may ask for, unless that is the default; -1 means that the
// endpoint's request is ignored.
func (b Backoff) Values(v joint.Values) joint.Values {
	v = v.Number("first wait", float64(b.Longest(1, 0))).Number("last wait", float64(b.Longest(many, 0)))
	if most := b.maxAsked(); most != b.defaultAsked() {
		v = v.Number("asked", float64(most))
	}
	return v
}
