package httpstack

import (
	"context"
	"errors"
	"log"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
)

// Default sends each request with the http.DefaultTransport of that moment, as an http.Client without
// a Transport does.
//
// A program may install the owner of a Default as http.DefaultTransport, also inside wrappers. The
// Default then keeps the transport that it began with. It finds such a loop in one of three ways:
//
//  1. The wrappers reveal their bases, and these lead to the Default.
//  2. The first opaque wrapper is among the callers of a request, and its fields do not show that
//     it wraps another transport.
//  3. A request comes back, for example from a wrapper that sends on another goroutine.
//
// Fields are read only in that case, because that could race with the wrapper's own writes. A probe
// request would be counted by mocks, and would block in a wrapper that holds a lock.
type Default struct {
	origin  *Default // the Default that this one is adapted from, or itself
	adapt   Adapter
	initial choice
	latest  atomic.Pointer[choice]
	closing atomic.Bool // ends the recursion of CloseIdleConnections

	adaptOnce sync.Once
	adapted   *Default
}

// Adapter returns the RoundTripper to use for a value of http.DefaultTransport. initial is its own
// result for the first value, or nil if this is the first.
type Adapter func(global, initial http.RoundTripper) http.RoundTripper

// choice is the RoundTripper that is used while http.DefaultTransport has a certain value.
type choice struct {
	global, use http.RoundTripper
	mayLoop     bool
	suspect     string // the function of the first opaque wrapper, until a request has passed it without a loop
}

// OrDefault returns base, or a *Default if base is nil.
func OrDefault(base http.RoundTripper) http.RoundTripper {
	if base != nil {
		return base
	}
	return newDefault(http.DefaultTransport, func(global, _ http.RoundTripper) http.RoundTripper { return global })
}

// Adapted returns a Default that sends with the results of adapt. All calls return the
// result of the first, so that a loop leads back to the same Default.
func (d *Default) Adapted(adapt Adapter) *Default {
	d.adaptOnce.Do(func() {
		d.adapted = newDefault(d.initial.global, adapt)
		d.adapted.origin = d.origin
	})
	return d.adapted
}

func newDefault(global http.RoundTripper, adapt Adapter) *Default {
	d := &Default{adapt: adapt, initial: choice{global: global, use: adapt(global, nil)}}
	d.origin = d
	d.latest.Store(&d.initial)
	return d
}

// Current returns the RoundTripper that d sends with at present.
func (d *Default) Current() http.RoundTripper { return d.choose().use }

func (d *Default) choose() *choice {
	global := http.DefaultTransport
	c := d.latest.Load()
	// Comparing the interfaces would panic for a function type, which many mocks have.
	if reflect.ValueOf(global) != reflect.ValueOf(c.global) {
		c = d.newChoice(global)
		d.latest.Store(c)
	}
	if c.suspect == "" || !isCaller(c.suspect) {
		return c
	}
	if leadsPast(reflect.ValueOf(global), d.initial.global, maxFieldDepth) {
		cleared := &choice{global: global, use: c.use, mayLoop: true} // The caller is another value of that type.
		d.latest.CompareAndSwap(c, cleared)
		return cleared
	}
	looped := &choice{global: global, use: d.initial.use}
	previous := d.latest.Swap(looped)
	if previous.suspect != "" { // The caller may be another value of the same type, so the program is told.
		log.Printf("murmuration: a transport with a nil base keeps the previous http.DefaultTransport, because the new one (%T) appears to wrap it; pass a base to choose yourself", global)
	}
	return looped
}

func (d *Default) newChoice(global http.RoundTripper) *choice {
	last := global
	for range MaxLayers {
		if other, ok := last.(*Default); ok && other.origin == d.origin {
			return &choice{global: global, use: d.initial.use}
		}
		next := baseOf(last)
		if next == nil {
			break
		}
		last = next
	}
	return &choice{global: global, use: d.adapt(global, d.initial.use), mayLoop: true, suspect: functionOf(last)}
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
	c := d.choose()
	depth := 0
	if v, ok := r.Context().Value(d).(*visit); ok && !v.ended.Load() {
		depth = v.depth + 1
		if Same(v.sent, r) || depth == maxVisits {
			d.latest.Store(&choice{global: c.global, use: d.initial.use})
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
	// A wrapper may route a health check past the loop that calls take.
	conclusive := c.suspect != "" && r.Pattern != HealthCheckTag
	resp, err := c.use.RoundTrip(r)
	if conclusive && err == nil { // If the request has come back, c is no longer the latest.
		d.latest.CompareAndSwap(c, &choice{global: c.global, use: c.use, mayLoop: true})
	}
	return resp, err
}

// CloseIdleConnections closes the idle connections of the current transport.
func (d *Default) CloseIdleConnections() {
	if !d.closing.Swap(true) {
		defer d.closing.Store(false)
		CloseIdle(d.Current())
	}
}
