package main

import (
	"context"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// A zone is the server of one availability zone, with a bounded capacity.
type zone struct {
	testbed.Queue
	name   string
	server testbed.Server
}

// newZone starts the server of zone a (index 0) or b. Only zone a has an outage.
func newZone(ctx context.Context, s settings, index int) (*zone, error) {
	z := &zone{name: zoneNames[index]}
	z.Capacity = s.capacity[index]
	if index == 0 {
		z.Outage = testbed.Outage{Kind: testbed.Refuse, From: s.warm, To: s.warm + s.down, WarmUp: s.cold}
		if s.how == "vanish" {
			z.Outage.Kind = testbed.Drop
		}
	}
	z.server = testbed.Server{
		Handler:     z.Handle,
		GRPC:        s.grpc,
		Middleware:  retryhttp.Handler,
		GRPCOptions: []grpc.ServerOption{grpc.ChainUnaryInterceptor(retrygrpc.UnaryServerInterceptor)},
	}
	return z, z.server.Start(ctx)
}

var zoneNames = []string{"a", "b"}
