package membership

// Mode says how far a member can rely on the cluster.
type Mode uint8

// The modes, from no coordination to full coordination.
const (
	// ModeAlone means that the member is standalone: no other member is alive. Local rules apply.
	ModeAlone Mode = iota
	// ModeDegraded means that there are other members, but the coordination is incomplete: an
	// endpoint in use has fewer than two fresh verdicts, or this process's ticks are too late for
	// it to take part reliably. Local rules apply to the endpoints with fewer than two verdicts.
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
// release, gives ModeAlone, the mode with the fewest guarantees.
func (m *Mode) UnmarshalText(b []byte) error {
	*m = ModeAlone
	for c := ModeAlone; c <= lastMode; c++ {
		if c.String() == string(b) {
			*m = c
		}
	}
	return nil
}
