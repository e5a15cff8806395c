package failovergrpc

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

type resendKey struct{}

// WithResend allows the unary and server-streaming calls made with the returned context to be
// executed more than once, whatever their method.
func WithResend(ctx context.Context) context.Context {
	return context.WithValue(ctx, resendKey{}, true)
}

// WithoutResend prevents the unary and server-streaming calls made with the returned context from
// being executed twice. They are retried only if the server cannot have executed them, regardless
// of Conn.Resend, the method's idempotency_level and the server's response.
func WithoutResend(ctx context.Context) context.Context {
	return context.WithValue(ctx, resendKey{}, false)
}

// MayRepeat reports whether the caller, Conn.Resend or the method's idempotency_level allows the
// call to be executed more than once.
func (c *call) MayRepeat() bool {
	if may, marked := c.ctx.Value(resendKey{}).(bool); marked {
		return may
	}
	return c.resend != nil && c.resend(c.method) || levels.idempotent(c.method)
}

// mustNotRepeat reports whether the caller has used WithoutResend.
func (c *call) mustNotRepeat() bool {
	may, marked := c.ctx.Value(resendKey{}).(bool)
	return marked && !may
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
