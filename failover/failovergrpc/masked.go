package failovergrpc

// MarshalText returns the message, so that JSON has none of the secrets in the fields.
func (e *StatusError) MarshalText() ([]byte, error) { return []byte(e.Error()), nil }

// MarshalText returns the message, so that JSON has none of the secrets in the fields.
func (e *TargetError) MarshalText() ([]byte, error) { return []byte(e.Error()), nil }
