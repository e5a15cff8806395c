package httpstack

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
)

// Default sends each request with the http.DefaultTransport of that moment, as an http.Client without
// a Transport does.
//
// A program may install the owner of a Default as http.DefaultTransport, also inside wrappers. The
// Default then keeps the transport that it began with. If a closure hides the loop, that shows only
// when the first request comes back.
type Default struct {
	adapt   func(http.RoundTripper) http.RoundTripper
	initial choice
	latest  atomic.Pointer[choice]
	closing atomic.Bool // ends the recursion of CloseIdleConnections

	adaptOnce sync.Once
	adapted   *Default
}

// choice is the RoundTripper that is used while http.DefaultTransport has a certain value.
type choice struct {
	global, use http.RoundTripper
	mayLoop     bool
}

// OrDefault returns base, or a *Default if base is nil.
func OrDefault(base http.RoundTripper) http.RoundTripper {
	if base != nil {
		return base
	}
	return newDefault(http.DefaultTransport, func(rt http.RoundTripper) http.RoundTripper { return rt })
}

// Adapted returns a Default that sends with adapt(http.DefaultTransport). All calls return the
// result of the first, so that a loop leads back to the same Default.
func (d *Default) Adapted(adapt func(http.RoundTripper) http.RoundTripper) *Default {
	d.adaptOnce.Do(func() { d.adapted = newDefault(d.initial.global, adapt) })
	return d.adapted
}

func newDefault(global http.RoundTripper, adapt func(http.RoundTripper) http.RoundTripper) *Default {
	d := &Default{adapt: adapt, initial: choice{global: global, use: adapt(global)}}
	d.latest.Store(&d.initial)
	return d
}

// Current returns the RoundTripper that d sends with at present.
func (d *Default) Current() http.RoundTripper { return d.choose().use }

func (d *Default) choose() *choice {
	global, c := http.DefaultTransport, d.latest.Load()
	// Comparing the interfaces would panic for a function type, which many mocks have.
	if reflect.ValueOf(global) != reflect.ValueOf(c.global) {
		c = &choice{global: global, use: d.initial.use}
		if !d.isWithin(reflect.ValueOf(global), map[uintptr]bool{}) {
			c.use, c.mayLoop = d.adapt(global), true
		}
		d.latest.Store(c)
	}
	return c
}

// isWithin reports whether v leads to d through struct fields that are RoundTrippers.
func (d *Default) isWithin(v reflect.Value, seen map[uintptr]bool) bool {
	switch v.Kind() {
	case reflect.Interface:
		return d.isWithin(v.Elem(), seen)
	case reflect.Pointer:
		if seen[v.Pointer()] || v.Type() == reflect.TypeFor[*Default]() || v.Type() == reflect.TypeFor[*http.Transport]() {
			return v.Pointer() == reflect.ValueOf(d).Pointer()
		}
		seen[v.Pointer()] = true
		return d.isWithin(v.Elem(), seen)
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Field(i); f.Type().Implements(reflect.TypeFor[http.RoundTripper]()) && d.isWithin(f, seen) {
				return true
			}
		}
	default:
	}
	return false
}

// visit records in a context that a request has passed a Default, which is the key.
type visit struct {
	sent  *http.Request
	depth int
	ended atomic.Bool // the context lives on in Response.Request, which the caller may send again
}

var errBodyChangedTwice = errors.New("murmuration: the request was not sent, because a wrapper in http.DefaultTransport has changed its body twice; " +
	"give the transport inside that wrapper the previous http.DefaultTransport as its base")

// restore returns a copy of a request that has come back, without the changes of its second pass
// through the wrappers.
func (v *visit) restore(r *http.Request) (_ *http.Request, err error) {
	out := v.sent.WithContext(r.Context())
	switch {
	case r.Body == nil, out.GetBody == nil && r.ContentLength == out.ContentLength:
		out.Body = r.Body
		return out, nil
	case out.GetBody == nil:
		_ = r.Body.Close()
		return nil, errBodyChangedTwice
	}
	_ = r.Body.Close()
	out.Body, err = out.GetBody()
	return out, err
}

// maxVisits ends a loop through a wrapper that changes a request beyond recognition.
const maxVisits = 8

// RoundTrip implements http.RoundTripper.
func (d *Default) RoundTrip(r *http.Request) (*http.Response, error) {
	c, depth := d.choose(), 0
	if v, ok := r.Context().Value(d).(*visit); ok && !v.ended.Load() {
		if depth = v.depth + 1; Same(v.sent, r) || depth == maxVisits {
			d.latest.CompareAndSwap(c, &choice{global: c.global, use: d.initial.use})
			restored, err := v.restore(r)
			if err != nil {
				return nil, err
			}
			return d.initial.use.RoundTrip(restored)
		}
	}
	if c.mayLoop {
		v := &visit{depth: depth}
		defer v.ended.Store(true)
		r = r.WithContext(context.WithValue(r.Context(), d, v))
		Tag(r, "murmuration default transport")
		v.sent = r.Clone(r.Context())
	}
	return c.use.RoundTrip(r)
}

// CloseIdleConnections closes the idle connections of the current transport.
func (d *Default) CloseIdleConnections() {
	if !d.closing.Swap(true) {
		defer d.closing.Store(false)
		CloseIdle(d.Current())
	}
}
