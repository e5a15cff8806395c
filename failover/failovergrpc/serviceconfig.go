package failovergrpc

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
)

// gRPC treats each attempt as a separate call and applies the service config to it. Two fields of
// a method's config are about the whole call, however: timeout and waitForReady. This file applies
// them to the call.
//
// A grpc.ClientConn has no service config, not even the default one, until its resolver has
// reported. Calls that start before that use a pendingConfig. Waiting for a resolver first is not
// an option, because only the group knows which endpoint a call will use.

const (
	configMaxAge     = 100 * time.Millisecond // how long a cached method config is used
	maxCachedMethods = 1024                   // a proxy may pass on any method name
	noTimeout        = time.Duration(-1)
)

// serviceConfig caches the method configs of a service, because ClientConn.GetMethodConfig takes a
// lock. The zero value is ready for use.
type serviceConfig struct {
	source    atomic.Pointer[grpc.ClientConn]                // a connection that has its config, or nil
	adoptedAt atomic.Int64                                   // when source was last replaced
	methods   syncutil.CopyOnWriteMap[string, *methodConfig] // each is read again after configMaxAge
}

// methodConfig is the cached config of one method.
type methodConfig struct {
	timeout atomic.Int64 // a time.Duration; negative means none
	waits   atomic.Bool
	expires atomic.Int64
}

// readMethodConfig returns the timeout and waitForReady that a connection has for a method.
func readMethodConfig(cc *grpc.ClientConn, method string) (timeout time.Duration, waits bool) {
	m := cc.GetMethodConfig(method)
	timeout = noTimeout
	if m.Timeout != nil {
		timeout = *m.Timeout
	}
	return timeout, m.WaitForReady != nil && *m.WaitForReady
}

// lookup returns the config of a method. known is false if no connection has a config yet.
func (s *serviceConfig) lookup(method string) (timeout time.Duration, waits, known bool) {
	cc := s.source.Load()
	if cc == nil {
		return noTimeout, false, false
	}
	cached, now := s.methods.All(), int64(clock.Now())
	m := cached[method]
	if m != nil && now < m.expires.Load() {
		return time.Duration(m.timeout.Load()), m.waits.Load(), true
	}
	timeout, waits = readMethodConfig(cc, method)
	if m == nil && len(cached) < maxCachedMethods {
		added := new(methodConfig)
		s.methods.Update(func(all map[string]*methodConfig) { all[method] = added })
		m = added
	}
	if m != nil {
		m.timeout.Store(int64(timeout))
		m.waits.Store(waits)
		m.expires.Store(now + int64(configMaxAge))
	}
	return timeout, waits, true
}

// adopt makes a connection that has just carried a request the source of the config. The source
// follows the traffic, because a closed or idle connection gets no updates from its resolver.
func (s *serviceConfig) adopt(cc *grpc.ClientConn) {
	source := s.source.Load()
	if source == cc {
		return
	}
	if now := int64(clock.Now()); source == nil || now-s.adoptedAt.Load() >= int64(configMaxAge) {
		s.adoptedAt.Store(now)
		s.source.Store(cc)
	}
}

// serviceConfigs holds a serviceConfig for each connection on which an interceptor is installed.
type serviceConfigs struct {
	byConn syncutil.CopyOnWriteMap[*grpc.ClientConn, *serviceConfig]
}

// of returns the config of a connection. It forgets closed connections when it adds a new one.
func (s *serviceConfigs) of(cc *grpc.ClientConn) *serviceConfig {
	if cc == nil { // Tests may call an interceptor directly.
		return nil
	}
	if config := s.byConn.All()[cc]; config != nil {
		return config
	}
	config := new(serviceConfig)
	s.byConn.Update(func(all map[*grpc.ClientConn]*serviceConfig) {
		maps.DeleteFunc(all, func(cc *grpc.ClientConn, _ *serviceConfig) bool {
			return cc.GetState() == connectivity.Shutdown
		})
		all[cc] = config
	})
	return config
}

// configure applies the method's config to a call that has not started. If it replaces the call's
// context, it returns a function that must be called when the call ends. Otherwise it returns nil.
func (c *call) configure(config *serviceConfig) (cancel context.CancelFunc) {
	if config == nil {
		return nil
	}
	c.config = config
	timeout, waits, known := config.lookup(c.method)
	if !known {
		c.pending = newPendingConfig(c.ctx)
		c.ctx = c.pending
		return c.pending.cancel
	}
	if c.wait == waitUnset && waits {
		c.wait = waitUntilReady
	}
	if timeout < 0 {
		return nil
	}
	if deadline, ok := c.ctx.Deadline(); !ok || time.Until(deadline) > timeout {
		c.ctx, cancel = context.WithTimeout(c.ctx, timeout)
	}
	return cancel
}

// resolved applies the config of the attempt's connection to a call that started without one.
// gRPC has just started the attempt with the context rpc, after waiting for the resolver. As in
// grpc-go, the timeout does not include that wait.
func (a *attempt) resolved(rpc context.Context) {
	if a.call.pending == nil || a.conn == nil {
		return
	}
	timeout, waits := readMethodConfig(a.conn, a.call.method)
	start := time.Now()
	if deadline, ok := rpc.Deadline(); ok {
		if own, has := a.Deadline(); !has || deadline.Before(own) {
			start = deadline.Add(-timeout) // The call must end at the same instant as the attempt.
		}
	}
	a.call.pending.apply(start, timeout, waits)
	if timeout >= 0 || waits { // An empty config may only mean that this resolver has failed.
		a.call.config.source.CompareAndSwap(nil, a.conn)
	}
}

// returned does the work of resolved and adopt for an attempt that the stats handler has not seen,
// either because the connection has none or because an interceptor has responded. err is the result
// of the unary attempt, or of opening the stream.
func (a *attempt) returned(err error) {
	p := a.call.pending
	if p == nil || a.conn == nil || a.saw(seenHandler) {
		return
	}
	timeout, waits := readMethodConfig(a.conn, a.call.method)
	p.apply(p.began, timeout, waits)
	if err == nil || timeout >= 0 || waits {
		a.call.config.adopt(a.conn)
	}
}

// pendingConfig is the context of a call that started before the service config was known. It gets
// its deadline when an attempt finds a timeout. Package context has no such type: cancelling one of
// its contexts from a timer would report Canceled instead of DeadlineExceeded.
type pendingConfig struct {
	context.Context //nolint:containedctx // It is a context itself.

	began  time.Time
	waits  atomic.Bool // the config has waitForReady
	done   chan struct{}
	detach func() bool // stops watching the parent

	mu       sync.Mutex
	deadline time.Time
	timer    *time.Timer // nil until there is a deadline
	err      error
}

func newPendingConfig(parent context.Context) *pendingConfig {
	p := &pendingConfig{Context: parent, began: time.Now(), done: make(chan struct{})}
	p.detach = context.AfterFunc(parent, func() { p.end(parent.Err()) })
	return p
}

// apply records a method's config. Only the first timeout counts, and it runs from start.
func (p *pendingConfig) apply(start time.Time, timeout time.Duration, waits bool) {
	if waits {
		p.waits.Store(true)
	}
	if timeout < 0 {
		return
	}
	deadline := start.Add(timeout)
	if inherited, ok := p.Context.Deadline(); ok && !deadline.Before(inherited) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timer == nil && p.err == nil {
		p.deadline = deadline
		p.timer = time.AfterFunc(time.Until(deadline), func() { p.end(context.DeadlineExceeded) })
	}
}

func (p *pendingConfig) end(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return
	}
	p.err = err
	close(p.done)
	if p.timer != nil {
		p.timer.Stop()
	}
}

func (p *pendingConfig) cancel() {
	p.detach()
	p.end(context.Canceled)
}

// Deadline implements context.Context.
func (p *pendingConfig) Deadline() (time.Time, bool) {
	p.mu.Lock()
	deadline, set := p.deadline, p.timer != nil
	p.mu.Unlock()
	if set {
		return deadline, true
	}
	return p.Context.Deadline()
}

// Done implements context.Context.
func (p *pendingConfig) Done() <-chan struct{} {
	_ = p.Err() // The parent may have ended just now.
	return p.done
}

// Err implements context.Context.
func (p *pendingConfig) Err() error {
	if err := p.Context.Err(); err != nil {
		p.end(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}
