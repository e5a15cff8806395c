package rootcause

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.opentelemetry.io/otel/propagation"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry"
)

// callDependencies makes the calls of one request. Like an errgroup, it returns the first error, with
// which it cancels the other calls.
func (p *pod) callDependencies(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var (
		failure error
		once    sync.Once
		running sync.WaitGroup
	)
	for i, e := range p.calls {
		if p.w.chance() >= e.share {
			continue
		}
		call := func() {
			err := p.call(ctx, i)
			if err == nil {
				return
			}
			once.Do(func() {
				failure = err
				if p.service == p.w.entry {
					p.says(inErrors, e.to.name, err.Error())
				}
				cancel(err)
			})
		}
		if p.parallel {
			running.Go(call)
		} else if failure == nil {
			call()
		}
	}
	running.Wait()
	return failure
}

// call makes the call with the given index. An optional one gets little time, and its failure is ignored.
func (p *pod) call(ctx context.Context, i int) error {
	w, to := p.w, p.calls[i].to
	if w.isRecent() && ctx.Err() == nil {
		w.locked(func() { w.reached[to]++ })
	}
	if !to.optional {
		return p.clients[i](ctx)
	}
	ctx, cancel := context.WithTimeout(retry.WithFailFast(ctx), w.deadline/4)
	defer cancel()
	p.clients[i](ctx)
	return nil
}

// connect adds a client for a service. Its endpoints are discovered, and named by their addresses as with dns+.
func (p *pod) connect(to *service, telemetry *otel.Telemetry) {
	w := p.w
	scheme, addClient := "http://", p.addHTTPClient
	if w.speaksGRPC(to) {
		scheme, addClient = "passthrough:///", p.addGRPCClient
	}
	config := failover.Config{
		Endpoints: []failover.Endpoint{{URL: scheme + to.name + servicePort, Internal: !to.external}},
		Queue:     failover.QueueConfig{UntilClientDeadline: !w.repeatable},
		Logger:    slog.New(logSink{p}),
	}
	if !w.balanced && !to.external {
		config.Discover = failover.ResolverFunc(func(context.Context) (all []failover.Endpoint, _ error) {
			for _, server := range to.pods {
				all = append(all, failover.Endpoint{Name: server.addr(), URL: scheme + server.addr(), Internal: true})
			}
			return all, nil
		})
	}
	if to.activePassive {
		config.Discover = nil
		config.Endpoints = nil
		for _, server := range to.pods {
			config.Endpoints = append(config.Endpoints, failover.Endpoint{Name: server.addr(), URL: scheme + server.addr(), Internal: true})
		}
		config.ActivePassive = &failover.ActivePassive{TwoWay: true}
		config.HealthCheck.Check = func(_ context.Context, e failover.Endpoint) error {
			if w.podsNamed(e.Name)[0].suffers(down) {
				return syscall.ECONNREFUSED
			}
			return nil
		}
	}
	if p.member != nil {
		config.Cluster = p.member
	} else {
		config.Hooks.Incident = p.record
	}
	telemetry.Instrument(&config)
	g := must(failover.New(to.name, config))
	p.groups = append(p.groups, g)
	p.closers = append(p.closers, func() { g.Close() })
	addClient(g, to)
}

func (p *pod) addGRPCClient(g *failover.Group, _ *service) {
	conn := must(failovergrpc.NewClient(g, testbed.Plaintext(), grpc.WithContextDialer(p.dial)))
	if p.w.repeatable {
		conn.Resend = func(string) bool { return true }
	}
	client := grpc_health_v1.NewHealthClient(conn)
	p.closers = append(p.closers, func() { conn.Close() })
	p.clients = append(p.clients, func(ctx context.Context) error {
		carrier := propagation.MapCarrier{}
		propagation.TraceContext{}.Inject(ctx, carrier)
		_, err := client.Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: carrier["traceparent"]})
		return err
	})
}

func (p *pod) addHTTPClient(g *failover.Group, to *service) {
	method := http.MethodPost
	if p.w.repeatable {
		method = http.MethodGet
	}
	base := &http.Transport{
		MaxIdleConnsPerHost: 100,
		DialContext:         func(ctx context.Context, _, addr string) (net.Conn, error) { return p.dial(ctx, addr) },
	}
	client := &http.Client{Transport: failoverhttp.NewTransport(g, base)}
	p.closers = append(p.closers, base.CloseIdleConnections)
	p.clients = append(p.clients, func(ctx context.Context) error {
		req := must(http.NewRequestWithContext(ctx, method, "http://"+to.name+servicePort, nil))
		propagation.TraceContext{}.Inject(ctx, propagation.HeaderCarrier(req.Header))
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status) // It has the cause chain.
		}
		return nil
	})
}

// dial connects in memory to a pod, or to any pod of a service.
func (p *pod) dial(ctx context.Context, addr string) (net.Conn, error) {
	w := p.w
	cutOff := func() bool { return p.suffers(cut) }
	time.Sleep(time.Millisecond)
	for cutOff() {
		if err := testbed.Sleep(ctx, time.Second); err != nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
		}
	}
	servers := w.hosts[strings.TrimSuffix(addr, servicePort)]
	server := servers[int(w.chance()*float64(len(servers)))]
	c, err := server.listener.Load().connect(cutOff)
	if err != nil {
		return nil, err
	}
	w.locked(func() { w.conns = append(w.conns, c) })
	return c, nil
}
