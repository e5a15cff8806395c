package retry

import (
	"encoding/json"
	"fmt"

	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// This file keeps the secrets in the names of endpoints out of JSON and text.

// MarshalText returns the message, so that JSON has none of the secrets in the fields.
func (e *Error) MarshalText() ([]byte, error) { return []byte(e.Error()), nil }

// String lists the fields, with the secrets in addresses masked.
func (a Attempt) String() string { return fmt.Sprintf("%+v", a.masked()) }

// MarshalJSON masks the secrets in addresses.
func (a Attempt) MarshalJSON() ([]byte, error) { return json.Marshal(a.masked()) }

// attemptFields lacks the methods that would be called again.
type attemptFields Attempt

func (a Attempt) masked() attemptFields {
	a.Endpoint = publicname.Of(a.Service, a.Endpoint)
	return attemptFields(a)
}
