package failover

import (
	"encoding/json"
	"fmt"
	"log/slog"

	"github.com/murmuration-go/murmuration/internal/base/address"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file keeps the secrets in addresses out of JSON and logs. Errors implement MarshalText, because
// slog would log an error with MarshalJSON as an object, without its message.

// MarshalJSON masks the secrets in addresses.
func (a Active) MarshalJSON() ([]byte, error) { return json.Marshal(toPublic.Active(model.Active(a))) }

// MarshalJSON masks the secrets in addresses.
func (f FailingCheck) MarshalJSON() ([]byte, error) {
	type fields FailingCheck
	f.Endpoint = toPublic("", f.Endpoint)
	return json.Marshal(fields(f))
}

// MarshalJSON masks the secrets in addresses.
func (l Lookup) MarshalJSON() ([]byte, error) {
	type (
		fields      Lookup
		errorFields LookupError // It stays an object, which can be decoded.
	)
	l = l.public()
	return json.Marshal(struct {
		fields
		Failing *errorFields
	}{fields(l), (*errorFields)(l.Failing)})
}

// public returns a copy of l without secrets.
func (l Lookup) public() Lookup {
	l.Source = address.Quote(l.Source)
	if l.Failing != nil {
		l.Failing = new(*l.Failing)
		l.Failing.Source = l.Source
	}
	return l
}

// MarshalText returns the message, so that JSON has none of the secrets in the fields.
func (e *LookupError) MarshalText() ([]byte, error) { return []byte(e.Error()), nil }

// MarshalText returns the message, so that JSON has none of the secrets in the fields.
func (e *DivertedError) MarshalText() ([]byte, error) { return []byte(e.Error()), nil }

// String lists the fields, with the secrets in addresses masked.
func (e Endpoint) String() string { return fmt.Sprintf("%+v", e.masked()) }

// LogValue implements slog.LogValuer. The value has the same fields as e, with the secrets in its
// address masked. json.Marshal masks nothing, because an Endpoint is configuration that may be read back.
func (e Endpoint) LogValue() slog.Value { return slog.AnyValue(e.masked()) }

// endpointFields lacks the methods String and LogValue, which would be called again.
type endpointFields Endpoint

func (e Endpoint) masked() endpointFields {
	e.Name = toPublic("", e.Name)
	e.URL = address.Quote(e.URL)
	return endpointFields(e)
}
