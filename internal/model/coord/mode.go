package coord

// Mode says which retries may be sent to an endpoint. A higher Mode is more restrictive.
type Mode uint8

// The retry modes.
const (
	RetryAll   Mode = iota // all that the budget allows
	RetryRatio             // only retries earned by first attempts and the base rate; no loans
	RetryNone              // no retries

	LastMode = RetryNone // the last mode that this build knows
)

// String returns the name of the mode: all, ratio or none.
func (m Mode) String() string {
	switch m {
	case RetryAll:
		return "all"
	case RetryRatio:
		return "ratio"
	case RetryNone:
		return "none"
	}
	return "unknown"
}

// MarshalText encodes the mode as its name.
func (m Mode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText decodes the name of a mode. A mode added by a later release is decoded as
// RetryNone.
func (m *Mode) UnmarshalText(b []byte) error {
	for *m = RetryAll; *m < LastMode && m.String() != string(b); {
		*m++
	}
	return nil
}
