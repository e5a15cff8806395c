package httpstack

import (
	"net/http"
	"reflect"
	"slices"
	"strings"
)

const (
	maxFieldDepth = 24 // pointers and structs that leadsPast follows
	maxTypeDepth  = 5  // nested types that mayHoldTransport follows
)

var (
	roundTripperType = reflect.TypeFor[http.RoundTripper]()
	responseType     = reflect.TypeFor[*http.Response]()
)

// leadsPast reports whether all transports in the fields of a wrapper end at previous or at an
// *http.Transport, and so do not lead to a Default. It is false if they cannot be read.
func leadsPast(v reflect.Value, previous http.RoundTripper, depth int) bool {
	if !v.IsValid() || depth == 0 {
		return false
	}
	if v.Type() == reflect.TypeFor[*http.Transport]() || isSame(v, previous) {
		return true
	}
	if v.Kind() == reflect.Interface || v.Kind() == reflect.Pointer {
		return leadsPast(v.Elem(), previous, depth-1)
	}
	if v.Kind() != reflect.Struct || hasLock(v.Type()) {
		return false
	}
	found := false
	for field, value := range v.Fields() {
		if !mayHoldTransport(field.Type, maxTypeDepth) {
			continue
		}
		if !leadsPast(value, previous, depth-1) {
			return false
		}
		found = true
	}
	return found
}

// mayHoldTransport reports whether a value of a type can contain or return a transport or its response.
func mayHoldTransport(t reflect.Type, depth int) bool {
	if t == responseType || t.Implements(roundTripperType) {
		return true
	}
	if depth == 0 {
		return false
	}
	var parts []reflect.Type
	switch t.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Array, reflect.Chan:
		parts = append(parts, t.Elem())
	case reflect.Func:
		parts = slices.Collect(t.Outs())
	case reflect.Struct:
		for field := range t.Fields() {
			parts = append(parts, field.Type)
		}
	default:
	}
	return slices.ContainsFunc(parts, func(part reflect.Type) bool { return mayHoldTransport(part, depth-1) })
}

func isSame(a reflect.Value, previous http.RoundTripper) bool {
	b := reflect.ValueOf(previous)
	if !b.IsValid() || a.Type() != b.Type() {
		return false
	}
	if a.Kind() == reflect.Func {
		// Closures of one function have the same pointer, but the previous transport cannot be a caller.
		return a.Pointer() == b.Pointer() && !isCaller(functionOf(previous))
	}
	return a.Comparable() && a.Equal(b)
}

// hasLock reports whether a struct has a field from package sync, so that its other fields may change.
// A Default has one.
func hasLock(t reflect.Type) bool {
	for field := range t.Fields() {
		if strings.HasPrefix(strings.TrimPrefix(field.Type.String(), "*"), "sync.") {
			return true
		}
	}
	return false
}
