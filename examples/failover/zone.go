package main

import (
	"context"
	"time"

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

// newZone starts the server of zone a (index 0) or b.
func newZone(ctx context.Context, s settings, index int) (*zone, error) {
	z := &zone{name: zoneNames[index]}
	z.Capacity = s.capacity[index]
	z.StateAt = func(t time.Duration) testbed.State { return s.zoneState(index, t) }
	z.server = testbed.Server{
		Handler:     z.Handle,
		GRPC:        s.grpc,
		Middleware:  retryhttp.Handler,
		GRPCOptions: []grpc.ServerOption{grpc.ChainUnaryInterceptor(retrygrpc.UnaryServerInterceptor)},
	}
	return z, z.server.Start(ctx)
}

// zoneState returns the state of a zone's server at t. Only zone a has an outage.
func (s settings) zoneState(index int, t time.Duration) testbed.State {
	back := s.warm + s.down
	switch {
	case index > 0 || t < s.warm:
		return testbed.State{Share: 1}
	case t >= back:
		return testbed.WarmingUp(float64(t-back) / float64(s.cold))
	case s.how == "vanish":
		return testbed.State{Share: 1, Loses: 1}
	}
	return testbed.State{Share: 1, Refuses: true}
}

var zoneNames = []string{"a", "b"}
