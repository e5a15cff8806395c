package model

import "fmt"

// Source is who made a decision.
type Source uint8

// The sources of a decision, in rising order of authority.
const (
	SourceLocal    Source = iota // this member, on its own evidence
	SourceCluster                // the stewards, on pooled evidence
	SourceOperator               // a person, by a signed override

	lastSource Source = iota - 1 // the last source that this build knows
)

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

// MarshalText writes the source's name.
func (s Source) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads what MarshalText has written. It reads a source that a later release has
// added as SourceCluster, because it was not this member alone that decided.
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
