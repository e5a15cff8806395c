package failovergrpc_test

import (
	"encoding/json"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

type plainJSON struct{}

func (plainJSON) Name() string                       { return "plainjson" }
func (plainJSON) Marshal(v any) ([]byte, error)      { return json.Marshal(v) }
func (plainJSON) Unmarshal(data []byte, v any) error { return json.Unmarshal(data, v) }

func init() { encoding.RegisterCodec(plainJSON{}) }

func TestOnlyAnUnhealthyStandbyBlocksASwitch(t *testing.T) {
	const serving, notServing = healthpb.HealthCheckResponse_SERVING, healthpb.HealthCheckResponse_NOT_SERVING
	forced, bySubtype := grpc.ForceCodec(plainJSON{}), grpc.CallContentSubtype("plainjson")
	for name, c := range map[string]struct {
		codec  grpc.CallOption
		status healthpb.HealthCheckResponse_ServingStatus // 0 without a health service
		server []grpc.ServerOption
		active string
	}{
		"a forced codec":                 {forced, serving, nil, "b"},
		"a content subtype":              {bySubtype, serving, nil, "b"},
		"a forced codec, not serving":    {forced, notServing, nil, "a"},
		"a content subtype, not serving": {bySubtype, notServing, nil, "a"},
		"the server forces its codec":    {forced, serving, []grpc.ServerOption{grpc.ForceServerCodec(plainJSON{})}, "b"},
		"no health service":              {grpc.EmptyCallOption{}, 0, nil, "b"},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			server, l := grpc.NewServer(c.server...), bufconn.Listen(1<<16)
			if c.status != 0 {
				service := health.NewServer()
				service.SetServingStatus("", c.status)
				healthpb.RegisterHealthServer(server, service)
			}
			go func() { _ = server.Serve(l) }()
			t.Cleanup(server.Stop)
			n := &memoryNetwork{listeners: map[string]*bufconn.Listener{"b": l}}
			g := memoryGroup(t, failover.Config{HealthCheck: failovergrpc.HealthCheck(""), ActivePassive: &failover.ActivePassive{TwoWay: true}}, "a", "b")
			client := testpb.NewTestServiceClient(n.conn(t, g, grpc.WithDefaultCallOptions(c.codec)))
			for range 20 {
				time.Sleep(time.Second)
				_, _ = client.EmptyCall(bounded(t), new(testpb.Empty))
			}
			if a, _ := g.Active(); a.Endpoint != c.active {
				t.Errorf("%s: %v", name, a)
			}
		})
	}
}
