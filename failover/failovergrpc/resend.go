package failovergrpc

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

type resendKey struct{}

// WithResend allows the calls made with the returned context to be executed more than once,
// whatever their method.
//
// In an interceptor that runs for each attempt, WithResend allows a retry of the attempt that gets
// the context, unless the caller has used WithoutResend. It comes too late there to allow a hedge,
// and it needs a Conn or DialOptions: chain it before UnaryClientInterceptor and
// StreamClientInterceptor.
func WithResend(ctx context.Context) context.Context {
	return context.WithValue(ctx, resendKey{}, true)
}

// WithoutResend prevents the calls made with the returned context from being executed twice. They
// are retried only if the server cannot have executed them, regardless of Conn.Resend, the method's
// idempotency_level and a retryPolicy.
//
// It also works in an interceptor that runs for each attempt. If that attempt is a hedge, the
// returned context is cancelled, so that only the first attempt is sent.
func WithoutResend(ctx context.Context) context.Context {
	a, inAttempt := ctx.Value(attemptKey{}).(*attempt)
	ctx = context.WithValue(ctx, resendKey{}, false)
	if !inAttempt {
		return ctx
	}
	// The statsHandler cannot do this: a connection may have none, and it cannot stop a request.
	a.seen.Or(seenWithoutResend)
	if !a.hedge {
		return ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}

// errHedgeForbidden is the error of a hedge that WithoutResend has stopped.
var errHedgeForbidden = errors.New("failovergrpc: the hedge was not sent, because an interceptor has used WithoutResend")

// isForbiddenHedge reports whether WithoutResend has stopped an attempt that has ended.
func (a *attempt) isForbiddenHedge() bool {
	return a.hedge && a.saw(seenWithoutResend) && a.unsent()
}

// recordMark records the mark of the context with which the attempt has reached gRPC. It replaces
// the mark of any call that an interceptor has made on the way.
func (a *attempt) recordMark(rpc context.Context) {
	switch may, marked := rpc.Value(resendKey{}).(bool); {
	case !marked:
		a.seen.And(^uint32(seenMarks))
	case may:
		a.seen.And(^uint32(seenMarks))
		a.seen.Or(seenWithResend)
	default:
		a.seen.Or(seenWithoutResend)
	}
}

// MayRepeat reports whether the caller, Conn.Resend or the method's idempotency_level allows the
// call to be executed more than once.
func (c *call) MayRepeat() bool {
	if may, marked := c.ctx.Value(resendKey{}).(bool); marked {
		return may
	}
	return c.resend != nil && c.resend(c.method) || levels.idempotent(c.method)
}

// mustNotRepeat reports whether the caller or an interceptor has used WithoutResend.
func (a *attempt) mustNotRepeat() bool {
	return a.saw(seenWithoutResend) || a.call.ctx.Value(resendKey{}) == false
}

// mayRepeat is like call.MayRepeat, but also knows the marks of the attempt's interceptors.
func (a *attempt) mayRepeat() bool {
	if a.mustNotRepeat() {
		return false
	}
	return a.saw(seenWithResend) || a.call.MayRepeat()
}

// levels caches which methods have an idempotency_level. It reads that from the descriptors that
// generated code registers.
var levels levelCache

// maxLevels limits how many methods are remembered, because a proxy may pass on any name.
const maxLevels = 4096

type levelCache struct {
	known sync.Map // method to bool
	size  atomic.Int64
}

func (c *levelCache) idempotent(method string) bool {
	if known, ok := c.known.Load(method); ok {
		return known.(bool)
	}
	is := describedIdempotent(method)
	if c.size.Load() < maxLevels {
		if _, was := c.known.LoadOrStore(method, is); !was {
			c.size.Add(1)
		}
	}
	return is
}

func describedIdempotent(method string) bool {
	name := strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", ".")
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	if err != nil {
		return false // the method is not registered
	}
	m, ok := d.(protoreflect.MethodDescriptor)
	if !ok {
		return false
	}
	o, ok := m.Options().(*descriptorpb.MethodOptions)
	return ok && o.GetIdempotencyLevel() != descriptorpb.MethodOptions_IDEMPOTENCY_UNKNOWN
}
