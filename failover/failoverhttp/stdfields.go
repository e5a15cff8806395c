package failoverhttp

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
)

// This file has all reads of the standard library's private state. TestStandardLibraryFields fails
// on a version of Go that has changed it.

// protocolsField is where an http.Transport keeps what RegisterProtocol was given. Clone omits it,
// and no method returns it. Sending a request to the base to find out would use the very connections
// that a copy is meant to avoid.
var protocolsField, _ = reflect.TypeFor[http.Transport]().FieldByName("altProto")

// registeredProtocol returns the RoundTripper that the program has registered with t for a scheme,
// or nil. known is false if this version of net/http keeps them in another way.
func registeredProtocol(t *http.Transport, scheme string) (_ http.RoundTripper, known bool) {
	if protocolsField.Type != reflect.TypeFor[atomic.Value]() {
		return nil, false
	}
	field := (*atomic.Value)(reflect.ValueOf(t).Elem().FieldByIndex(protocolsField.Index).Addr().UnsafePointer())
	switch all := field.Load().(type) {
	case nil:
		return nil, true
	case map[string]http.RoundTripper:
		if rt := all[scheme]; rt != nil && !isHTTP2Pool(reflect.TypeOf(rt)) {
			return rt, true
		}
		return nil, true
	}
	return nil, false
}

// isHTTP2Pool reports whether t is the type that HTTP/2 registers for the base's own connections.
func isHTTP2Pool(t reflect.Type) bool {
	return (strings.HasPrefix(t.PkgPath(), "net/http") || t.PkgPath() == "golang.org/x/net/http2") && strings.HasSuffix(t.Name(), "RoundTripper")
}

// nopCloser is the type that io.NopCloser returns for a reader in memory. Its values are immutable.
var (
	nopCloser      = reflect.TypeOf(io.NopCloser(strings.NewReader("")))
	nopCloserKnown = nopCloser.ConvertibleTo(reflect.TypeFor[struct{ io.Reader }]())
)

// isInMemory reports whether body is known to be an io.NopCloser around a reader in memory.
func isInMemory(body io.ReadCloser) bool {
	if !nopCloserKnown || reflect.TypeOf(body) != nopCloser {
		return false
	}
	switch reflect.ValueOf(body).Field(0).Elem().Type() {
	case reflect.TypeFor[*bytes.Reader](), reflect.TypeFor[*bytes.Buffer](), reflect.TypeFor[*strings.Reader]():
		return true
	}
	return false
}

// unreadBytes returns how much is left of a body for which isInMemory is true.
func unreadBytes(body io.ReadCloser) int64 {
	reader := reflect.ValueOf(body).Field(0).Interface().(interface{ Len() int })
	return int64(reader.Len())
}

// copyUnread returns what is left of a body for which isInMemory is true. It does not consume the
// body, because the request may never be sent. ok is false for a bytes.Buffer, which the program may
// reuse on the assumption that sending has emptied it.
func copyUnread(body io.ReadCloser) (rest []byte, ok bool) {
	reader, ok := reflect.ValueOf(body).Field(0).Interface().(interface {
		io.ReaderAt
		Size() int64
	})
	if !ok {
		return nil, false
	}
	rest = make([]byte, unreadBytes(body))
	_, _ = reader.ReadAt(rest, reader.Size()-int64(len(rest))) // It can only report the end.
	return rest, true
}

// standardOpeners returns the code addresses of the GetBody functions that http.NewRequest sets.
func standardOpeners() []uintptr {
	var all []uintptr
	for _, body := range []io.Reader{bytes.NewBufferString("x"), bytes.NewReader([]byte("x")), strings.NewReader("x")} {
		if r, err := http.NewRequestWithContext(context.Background(), http.MethodPost, "/", body); err == nil {
			all = append(all, codeOf(r.GetBody))
		}
	}
	return all
}

// codeOf returns the address of a function's code, which all closures of one literal share.
func codeOf(f bodyOpener) uintptr { return reflect.ValueOf(f).Pointer() }
