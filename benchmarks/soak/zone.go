package main

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/benchmarks/internal/proxy"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// The services: web is called over HTTP and rpc over gRPC.
var services = []string{"web", "rpc"}

// zone has a server for each service, each behind a proxy.
type zone struct {
	name    string
	backend testbed.Backend
	arrived atomic.Uint64
	proxies map[string]*proxy.Proxy // by service
	closers []func()
}

const serviceTime = 2 * time.Millisecond // latency of a request

func newZone(name string, seed uint64) (_ *zone, err error) {
	z := &zone{name: name, proxies: map[string]*proxy.Proxy{}}
	z.setErrorRatio(0)
	defer func() {
		if err != nil {
			z.close()
		}
	}()
	for i, service := range services {
		s := &testbed.Server{
			Handler:     z.handle,
			GRPC:        service == "rpc",
			Middleware:  retryhttp.Handler,
			GRPCOptions: []grpc.ServerOption{grpc.ChainUnaryInterceptor(retrygrpc.UnaryServerInterceptor)},
		}
		if err := s.Start(context.Background()); err != nil {
			return nil, err
		}
		z.closers = append(z.closers, s.Close)
		p, err := proxy.New(s.Addr, seed+uint64(i))
		if err != nil {
			return nil, err
		}
		z.proxies[service] = p
	}
	return z, nil
}

func (z *zone) setErrorRatio(ratio float64) {
	z.backend.Set(testbed.Behavior{Latency: serviceTime, ErrorRatio: ratio, ErrorLatency: serviceTime})
}

func (z *zone) handle(ctx context.Context, path string) error {
	z.arrived.Add(1)
	return z.backend.Handle(ctx, path)
}

func (z *zone) close() {
	for _, p := range z.proxies {
		p.Close()
	}
	for _, end := range z.closers {
		end()
	}
}
