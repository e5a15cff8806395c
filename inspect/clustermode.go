package inspect

// ClusterMode says how far a member can rely on the cluster.
type ClusterMode uint8

// The modes, from no coordination to full coordination.
const (
	// ModeAlone means that the member is standalone: no other member is alive. Local rules apply.
	ModeAlone ClusterMode = iota
	// ModeDegraded means that there are other members, but the coordination is incomplete: an
	// endpoint in use has fewer than two fresh verdicts, or this process's ticks are too late for
	// it to take part reliably. Local rules apply to the endpoints with fewer than two verdicts.
	ModeDegraded
	// ModeCoordinated means that there are at least two fresh verdicts for every endpoint in
	// use.
	ModeCoordinated
)

// String returns the name of the mode: alone, degraded or coordinated.
func (m ClusterMode) String() string {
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
func (m ClusterMode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads the name of a mode. A name that this version does not know, from a later
// release, gives ModeAlone, the mode with the fewest guarantees.
func (m *ClusterMode) UnmarshalText(b []byte) error {
	*m = named(b, ModeCoordinated, ModeAlone)
	return nil
}
