package httpstack

import (
	"net/http"
	"reflect"
	"runtime"
	"strings"
)

// MaxLayers ends the walk through wrappers that lead back to themselves.
const MaxLayers = 256

// Link reveals the base of the RoundTripper that embeds it to this package, without adding to the
// API of that type.
type Link struct{ to http.RoundTripper }

// LinkTo returns a Link to base.
func LinkTo(base http.RoundTripper) Link { return Link{base} }

func (l *Link) linked() http.RoundTripper { return l.to }

// baseOf returns the base of a RoundTripper inside http.DefaultTransport, or nil if it reveals none.
func baseOf(rt http.RoundTripper) http.RoundTripper {
	switch rt := rt.(type) {
	case *Default:
		return rt.initial.global
	case interface{ linked() http.RoundTripper }:
		return rt.linked()
	case interface{ Unwrap() http.RoundTripper }:
		return rt.Unwrap()
	}
	return nil
}

// plainName removes from the name of a function what the name of its receiver's type does not have.
var plainName = strings.NewReplacer("(*", "", ")", "", "[...]", "", "%2e", ".")

// functionOf returns the name of a function that is on the call stack while rt sends a request, or
// an empty string if rt is no wrapper.
func functionOf(rt http.RoundTripper) string {
	switch rt.(type) {
	case nil, *http.Transport:
		return ""
	}
	t := reflect.TypeOf(rt)
	if t.Kind() == reflect.Func { // Mocks and wrappers often share one adapter type.
		name := runtime.FuncForPC(reflect.ValueOf(rt).Pointer()).Name()
		name = strings.TrimSuffix(name, "-fm")         // the suffix of a method value
		if name != "net/http.RoundTripper.RoundTrip" { // The method of an interface has no frame.
			return plainName.Replace(name)
		}
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	name, _, _ := strings.Cut(t.Name(), "[")
	return t.PkgPath() + "." + name + ".RoundTrip"
}

// isCaller reports whether a result of functionOf is on the call stack of this goroutine.
func isCaller(function string) bool {
	callers := make([]uintptr, MaxLayers)
	n := runtime.Callers(0, callers)
	frames := runtime.CallersFrames(callers[:n])
	for {
		frame, more := frames.Next()
		if plainName.Replace(frame.Function) == function {
			return true
		}
		if !more {
			return false
		}
	}
}
