package attempts

import (
	"context"
	"reflect"
)

// endsWith reports whether cancelling ancestor, a result of context.WithCancel, ends ctx. Values
// cannot tell, because they also pass through context.WithoutCancel, and neither can Done if a timeout
// was added after that. So it follows the links by which package context propagates a cancellation.
// If a release of Go changes those, the result is false, and TestEndsWith fails.
func endsWith(ctx, ancestor context.Context) bool {
	for canEnd(ctx) {
		nearest := ctx.Value(cancelKey)
		if nearest == ancestor {
			return true
		}
		ctx = parentOf(nearest)
	}
	return false
}

// canEnd reports whether ctx has a Done channel. A program's own detached context has none, although
// it passes on every value.
func canEnd(ctx context.Context) bool {
	if c, ok := ctx.(*Context); ok {
		return canEnd(c.Context) // Its Done would create a timer.
	}
	return ctx != nil && ctx.Done() != nil
}

// parentOf returns the context that a cancelCtx embeds, or nil if it is given anything else.
func parentOf(cancelCtx any) context.Context {
	v := reflect.Indirect(reflect.ValueOf(cancelCtx))
	if v.Kind() != reflect.Struct || v.NumField() == 0 || !v.Field(0).CanInterface() {
		return nil
	}
	parent, _ := v.Field(0).Interface().(context.Context)
	return parent
}

// cancelKey is the key for which a context returns its nearest cancelCtx. Package context does not
// export it, but Cause asks for it.
var cancelKey = func() any {
	r := keyRecorder{Context: context.Background()}
	_ = context.Cause(&r)
	return r.key
}()

// keyRecorder is a cancelled context that records the key for which it is asked.
type keyRecorder struct {
	context.Context //nolint:containedctx // it is a context itself
	key             any
}

func (r *keyRecorder) Err() error { return context.Canceled }

func (r *keyRecorder) Value(key any) any {
	r.key = key
	return nil
}
