package coord

// Mode says which retries may be sent to an endpoint. A higher Mode is more restrictive.
type Mode uint8

// The retry modes.
const (
	RetryAll   Mode = iota // all that the budget allows
	RetryRatio             // only what first attempts and the stipend earn; no loans
	RetryNone              // none at all

	LastMode = RetryNone // the last mode that this build knows
)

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

// MarshalText writes the mode's name.
func (m Mode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads what MarshalText has written. It reads a mode that a later release has
// added as RetryNone.
func (m *Mode) UnmarshalText(b []byte) error {
	for *m = RetryAll; *m < LastMode && m.String() != string(b); {
		*m++
	}
	return nil
}
