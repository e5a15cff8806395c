package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// The services: web is called over HTTP and rpc over gRPC.
var services = []string{"web", "rpc"}

// zone is a place with a server for each service, and a proxy before each.
type zone struct {
	name    string
	failing atomic.Uint32 // of a hundred requests
	arrived atomic.Uint64
	proxies map[string]*proxy // by service
	closers []func()
}

const work = 2 * time.Millisecond // that a request takes

func newZone(name string, seed uint64) (_ *zone, err error) {
	z := &zone{name: name, proxies: map[string]*proxy{}}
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
		p, err := newProxy(s.Addr, seed+uint64(i))
		if err != nil {
			return nil, err
		}
		z.proxies[service] = p
	}
	return z, nil
}

func (z *zone) handle(ctx context.Context, _ string) error {
	z.arrived.Add(1)
	_ = testbed.Sleep(ctx, work)
	if rand.Uint32N(100) < z.failing.Load() {
		return errors.New("injected fault")
	}
	return nil
}

func (z *zone) close() {
	for _, p := range z.proxies {
		p.close()
	}
	for _, end := range z.closers {
		end()
	}
}
