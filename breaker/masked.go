package breaker

// MarshalText returns the message, so that JSON has none of the secrets in the fields.
func (e *OpenError) MarshalText() ([]byte, error) { return []byte(e.Error()), nil }
