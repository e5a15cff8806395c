package attempts

import (
	"context"
	"testing"
	"time"
)

// detached is how programs detached a context before context.WithoutCancel existed.
type detached struct{ context.Context }

func (detached) Done() <-chan struct{} { return nil }
func (detached) Err() error            { return nil }

func TestEndsWith(t *testing.T) {
	request, cancel := context.WithCancel(t.Context())
	defer cancel()
	limited := func(parent context.Context) context.Context {
		ctx, cancel := context.WithTimeout(parent, time.Hour)
		t.Cleanup(cancel)
		return ctx
	}
	attempt := func(parent context.Context) context.Context {
		ctx, own := Of(parent).Begin(parent, parent, 1, time.Hour, 0)
		t.Cleanup(own.End)
		return ctx
	}
	for name, tc := range map[string]struct {
		ctx  context.Context
		want bool
	}{
		"itself":                   {request, true},
		"a value":                  {WithHedge(request), true},
		"two timeouts":             {limited(WithHedge(limited(request))), true},
		"an attempt":               {attempt(request), true},
		"a timeout in an attempt":  {limited(attempt(request)), true},
		"its parent":               {t.Context(), false},
		"detached":                 {context.WithoutCancel(request), false},
		"detached, with a timeout": {limited(context.WithoutCancel(request)), false},
		"detached, in an attempt":  {attempt(context.WithoutCancel(request)), false},
		"detached by the program":  {limited(detached{request}), false},
	} {
		if got := endsWith(tc.ctx, request); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
