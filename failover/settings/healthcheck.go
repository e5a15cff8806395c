package settings

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
)

// HealthCheck selects a ready-made failover.HealthCheck, and sets its times. Path stands for
// failoverhttp.HealthCheck, and GRPC or GRPCService for failovergrpc.HealthCheck. Without these,
// the times and the port apply to the check of the base.
type HealthCheck struct {
	Path        string   `json:"path,omitempty" yaml:"path,omitempty"`
	GRPC        bool     `json:"grpc,omitempty" yaml:"grpc,omitempty"`
	GRPCService string   `json:"grpc_service,omitempty" yaml:"grpc_service,omitempty"`
	Interval    Duration `json:"interval,omitempty" yaml:"interval,omitempty" range:"10ms,24h,off"`
	Timeout     Duration `json:"timeout,omitempty" yaml:"timeout,omitempty" range:"1ms,24h"`
	Port        int      `json:"port,omitempty" yaml:"port,omitempty" range:"1,65535"`
}

func (h HealthCheck) usesGRPC() bool { return h.GRPC || h.GRPCService != "" }

func (h HealthCheck) applyTo(c *failover.HealthCheck) {
	set(&c.Interval, time.Duration(h.Interval))
	set(&c.Timeout, time.Duration(h.Timeout))
	set(&c.Port, h.Port)
	resource := h.Path
	if h.usesGRPC() {
		resource = h.GRPCService
	} else if resource == "" {
		return
	}
	c.Check = func(ctx context.Context, e failover.Endpoint) error {
		return checker.Request{Endpoint: startup.Endpoint{Name: e.Name, URL: e.URL, Host: e.Host}, GRPC: h.usesGRPC(), Resource: resource}.Send(ctx)
	}
}

// healthCheck reports the problems that failover.New cannot see, because it gets only a function.
// They do not show the path, whose query may have a secret.
func (d *decoder) healthCheck(pathKey string, h HealthCheck) {
	if _, err := checker.ParsePath(h.Path); err != nil {
		d.fail(pathKey, nil, "%v", err)
	}
	if h.Path != "" && h.usesGRPC() {
		d.fail(pathKey, nil, "a gRPC check is set too; remove one of them")
	}
}
