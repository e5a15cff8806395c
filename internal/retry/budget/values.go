package budget

import (
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Values adds the rules to v, with their defaults filled in; see coord.Values. A burst of 0 follows
// the traffic, and one of -1 means none. The names are hashed and compared between releases, and
// must not change.
func (r Rules) Values(v coord.Values) coord.Values {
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
		Number("stipend", orDefault(r.BaseRate, DefaultBaseRate)).
		Number("members", float64(r.MaxMembers))
}
