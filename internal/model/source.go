package model

import "fmt"

// Source identifies who made a decision: this process, the cluster or an operator.
type Source uint8

// The sources of a decision, from the lowest to the highest authority.
const (
	SourceLocal    Source = iota // this member, on its own evidence
	SourceCluster                // the aggregators, on pooled evidence
	SourceOperator               // an operator, with a signed override

	lastSource Source = iota - 1 // the last source that this build knows
)

// String returns the name of the source: local, cluster or operator.
func (s Source) String() string {
	switch s {
	case SourceLocal:
		return "local"
	case SourceCluster:
		return "cluster"
	case SourceOperator:
		return "operator"
	}
	return "unknown"
}

// MarshalText encodes the source as its name.
func (s Source) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText decodes the name of a source. A source added by a later release is decoded as
// SourceCluster, because the decision was not a local one.
func (s *Source) UnmarshalText(b []byte) error {
	*s = named(b, lastSource, SourceCluster)
	return nil
}

// named returns the value from 0 to last that has the given name, or other if there is none.
// That makes the JSON of later releases readable.
func named[T interface {
	~uint8
	fmt.Stringer
}](name []byte, last, other T) T {
	for v := T(0); v <= last; v++ {
		if v.String() == string(name) {
			return v
		}
	}
	return other
}
