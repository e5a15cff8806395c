package membership

// Mode says how far a member can rely on the cluster.
type Mode uint8

// The modes, from no coordination to full coordination.
const (
	// ModeAlone means that there is no other live member. Local rules apply.
	ModeAlone Mode = iota
	// ModeDegraded means that there are other members, but the coordination is incomplete: for
	// some endpoint in use this member hears fewer than two stewards, or this process runs too
	// late to do its own part. Local rules apply to the endpoints with fewer than two stewards.
	ModeDegraded
	// ModeCoordinated means that there are at least two fresh verdicts for every endpoint in
	// use.
	ModeCoordinated

	lastMode Mode = iota - 1 // the last mode that this version knows
)

func (m Mode) String() string {
	switch m {
	case ModeAlone:
		return "alone"
	case ModeDegraded:
		return "degraded"
	case ModeCoordinated:
		return "coordinated"
	}
	return "unknown"
}

// MarshalText returns the name of the mode.
func (m Mode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads the name of a mode. A name that this version does not know, from a later
// release, gives ModeAlone, the mode that promises least.
func (m *Mode) UnmarshalText(b []byte) error {
	*m = ModeAlone
	for c := ModeAlone; c <= lastMode; c++ {
		if c.String() == string(b) {
			*m = c
		}
	}
	return nil
}
