package inspect

// RetryMode says which retries may be sent to an endpoint. A higher RetryMode is more restrictive.
type RetryMode uint8

// The retry modes.
const (
	RetryAll   RetryMode = iota // all that the budget allows
	RetryRatio                  // only those earned by first attempts; it appears only in stored incident records
	RetryNone                   // no retries
)

// String returns the name of the mode: all, ratio or none.
func (m RetryMode) String() string {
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
func (m RetryMode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText decodes the name of a mode. A mode added by a later release is decoded as
// RetryNone.
func (m *RetryMode) UnmarshalText(b []byte) error {
	*m = named(b, RetryNone, RetryNone)
	return nil
}

// State is what a circuit breaker does with calls.
type State uint8

// The states.
const (
	Closed    State = iota // lets every call through
	HalfOpen               // lets one probe at a time through
	Open                   // refuses every call, except for the few probes of a breaker that the cluster has opened
	Throttled              // admits only a fraction of first attempts
)

// String returns the name of the state in metrics and JSON: closed, half-open, open or, for Throttled, dimmed.
func (s State) String() string {
	if s > Throttled {
		return "unknown"
	}
	return [...]string{"closed", "half-open", "open", "dimmed"}[s]
}

// MarshalText encodes the state as its name.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText decodes the name of a state. A state added by a later release is decoded as Throttled.
func (s *State) UnmarshalText(b []byte) error {
	*s = named(b, Throttled, Throttled)
	return nil
}
