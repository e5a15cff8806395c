package failovergrpc

import "github.com/murmuration-go/murmuration/internal/attempts/lifetime"

// exposeTimeout makes an attempt timeout appear as DEADLINE_EXCEEDED to gRPC and its
// instrumentation while a stream waits for a connection. With a ready connection, opening rarely
// blocks, and the wrapper would only cost every healthy stream a goroutine.
func (o *streamAttempt) exposeTimeout() {
	if o.life.CancelFunc() != nil && !o.ready() {
		o.Context = lifetime.ExposeTimeout(o.Context, o.loop)
	}
}
