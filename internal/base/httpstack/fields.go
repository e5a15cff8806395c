package httpstack

import (
	"net/http"
	"reflect"
	"strings"
)

// maxFieldDepth limits the pointers and structs that leadsPast follows.
const maxFieldDepth = 24

var (
	roundTripperType = reflect.TypeFor[http.RoundTripper]()
	clientType       = reflect.TypeFor[*http.Client]()
)

// leadsPast reports whether all transports in the fields of a wrapper end at previous or at an
// *http.Transport, and so do not lead to a Default. It is false if they cannot be read.
func leadsPast(v reflect.Value, previous http.RoundTripper, depth int) bool {
	if !v.IsValid() || depth == 0 {
		return false
	}
	if v.Type() == reflect.TypeFor[*http.Transport]() || isSame(v, reflect.ValueOf(previous)) {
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
		if field.Type != clientType && !field.Type.Implements(roundTripperType) {
			continue
		}
		if !leadsPast(value, previous, depth-1) {
			return false
		}
		found = true
	}
	return found
}

func isSame(a, b reflect.Value) bool {
	if !b.IsValid() || a.Type() != b.Type() {
		return false
	}
	if a.Kind() == reflect.Func {
		return a.Pointer() == b.Pointer()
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
