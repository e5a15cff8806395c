// Package settings reads the configuration of a failover.Group. [Load] reads a file, [Parse] reads
// bytes and [FromEnv] reads the environment. [Settings.Config] applies the result to a
// failover.Config.
//
//	s, err := settings.Load("payments.json")
//	payments, err := failover.New("payments", s.Config(base))
//	// Later, when the file has changed:
//	s, err = settings.Load("payments.json")
//	err = payments.Reconfigure(s.Config(base))
//
// Settings also decodes with encoding/json, gopkg.in/yaml.v3, sigs.k8s.io/yaml and
// github.com/goccy/go-yaml, alone or as a named field of a larger struct. Decoding is strict with
// all of them: an unknown key, a duration without a unit or a value out of range is an *Error. Keys
// are matched without regard to letter case, underscores and hyphens. For viper and koanf, use
// FromMap.
//
// The keys are listed in docs/reference.md#settings.
//
// A key that a file leaves out has the value from the base, and ActivePassive always comes from there. The key
// endpoints replaces the list of the base, whereas routes are merged with those of the base, up to 16 in all.
// health_check.path selects the ready-made check for HTTP, and grpc or grpc_service that for gRPC. Either
// replaces the check of the base. The package expands no variables, such as $HOST, and does not watch files.
//
// YAML libraries accept an empty file, so replace a file by renaming, and decode each reload into a new
// variable. Avoid the Unmarshal of viper and koanf, which accepts mistakes. With viper, write routes as a list,
// because it lower-cases keys and splits them at dots: routes: [{name: /shop.Reports/Get, max_attempts: 1}]. To
// let the environment override a file, apply both: env.Config(file.Config(base)). Quotes around a value are
// removed. Write the endpoints as JSON if a URL contains ',.
package settings

import (
	"cmp"
	"maps"
	"time"

	"github.com/murmuration-go/murmuration/failover"
)

// Settings are the fields of a failover.Config that can be written as text. Each field has the
// meaning of the one with the same name there. A zero field is not set.
//
// The tag "range" gives the lowest and the highest value that decoding accepts, and whether it
// accepts "off", which is stored as Off.
type Settings struct {
	Endpoints []Endpoint       `json:"endpoints,omitempty" yaml:"endpoints,omitempty"`
	Zone      string           `json:"zone,omitempty" yaml:"zone,omitempty"`
	Retry     Retry            `json:"retry,omitzero" yaml:"retry,omitempty"`
	Budget    Budget           `json:"budget,omitzero" yaml:"budget,omitempty"`
	Breaker   Breaker          `json:"breaker,omitzero" yaml:"breaker,omitempty"`
	Queue     Queue            `json:"queue,omitzero" yaml:"queue,omitempty"`
	Routes    map[string]Route `json:"routes,omitempty" yaml:"routes,omitempty"`
	Await     Duration         `json:"await,omitempty" yaml:"await,omitempty" range:"1ms,24h,off"`
	DrainOver Duration         `json:"drain_over,omitempty" yaml:"drain_over,omitempty" range:"1ms,24h,off"`

	HealthCheck HealthCheck `json:"health_check,omitzero" yaml:"health_check,omitempty"`
}

// Off turns a feature off, in the fields that allow it.
const Off = -1

// Endpoint has the fields of a failover.Endpoint. In a file, a string may stand for an endpoint
// that has only a URL.
type Endpoint struct {
	Name     string  `json:"name,omitempty" yaml:"name,omitempty"`
	URL      string  `json:"url,omitempty" yaml:"url,omitempty"`
	Zone     string  `json:"zone,omitempty" yaml:"zone,omitempty"`
	Priority int     `json:"priority,omitempty" yaml:"priority,omitempty" range:"0,1000000"`
	Weight   float64 `json:"weight,omitempty" yaml:"weight,omitempty" range:"0.000001,1000000"`
	Capacity float64 `json:"capacity,omitempty" yaml:"capacity,omitempty" range:"0,1000000000"`
	Internal bool    `json:"internal,omitempty" yaml:"internal,omitempty"`
	Host     string  `json:"host,omitempty" yaml:"host,omitempty"`
}

// Retry has the attempt limit, the timeout and the backoff of a retry.Policy.
type Retry struct {
	MaxAttempts    int      `json:"max_attempts,omitempty" yaml:"max_attempts,omitempty" range:"1,100"`
	AttemptTimeout Duration `json:"attempt_timeout,omitempty" yaml:"attempt_timeout,omitempty" range:"1ms,24h,off"`
	BaseDelay      Duration `json:"base_delay,omitempty" yaml:"base_delay,omitempty" range:"100us,1h,off"`
	MinDelay       Duration `json:"min_delay,omitempty" yaml:"min_delay,omitempty" range:"1ms,1h"`
	MaxDelay       Duration `json:"max_delay,omitempty" yaml:"max_delay,omitempty" range:"1ms,1h"`
	MaxRetryAfter  Duration `json:"max_retry_after,omitempty" yaml:"max_retry_after,omitempty" range:"1ms,24h,off"`
}

// Budget has the limits of a retry.BudgetConfig.
type Budget struct {
	Ratio      float64 `json:"ratio,omitempty" yaml:"ratio,omitempty" range:"0.0001,10,off"`
	MaxRatio   float64 `json:"max_ratio,omitempty" yaml:"max_ratio,omitempty" range:"0.0001,10,off"`
	Burst      float64 `json:"burst,omitempty" yaml:"burst,omitempty" range:"1,1000000,off"`
	Stipend    float64 `json:"stipend,omitempty" yaml:"stipend,omitempty" range:"0.001,1000000,off"`
	MaxMembers int     `json:"max_members,omitempty" yaml:"max_members,omitempty" range:"1,1000000"`
	PerSecond  float64 `json:"per_second,omitempty" yaml:"per_second,omitempty" range:"0.001,1000000"`
}

// Breaker has the thresholds of a breaker.Config.
type Breaker struct {
	Window              Duration `json:"window,omitempty" yaml:"window,omitempty" range:"10ms,24h"`
	MinRequests         int      `json:"min_requests,omitempty" yaml:"min_requests,omitempty" range:"1,1000000,off"`
	FailureRatio        float64  `json:"failure_ratio,omitempty" yaml:"failure_ratio,omitempty" range:"0.001,1"`
	ConsecutiveFailures int      `json:"consecutive_failures,omitempty" yaml:"consecutive_failures,omitempty" range:"1,1000000,off"`
	OpenTimeout         Duration `json:"open_timeout,omitempty" yaml:"open_timeout,omitempty" range:"1ms,24h"`
}

// Queue has the fields of a failover.QueueConfig.
type Queue struct {
	MaxWait  Duration `json:"max_wait,omitempty" yaml:"max_wait,omitempty" range:"1ms,24h,off"`
	MaxCalls int      `json:"max_calls,omitempty" yaml:"max_calls,omitempty" range:"1,10000000"`

	// UntilClientDeadline is a pointer, so that false can override a base configuration.
	UntilClientDeadline *bool `json:"until_client_deadline,omitempty" yaml:"until_client_deadline,omitempty"`
}

// Route has the fields of a failover.Route.
type Route struct {
	MaxAttempts    int      `json:"max_attempts,omitempty" yaml:"max_attempts,omitempty" range:"1,100"`
	AttemptTimeout Duration `json:"attempt_timeout,omitempty" yaml:"attempt_timeout,omitempty" range:"1ms,24h,off"`
}

// Config returns base with the fields replaced that are set in s. base holds what only the program
// can provide, such as the Cluster and hooks, and the program's own defaults. It is not modified.
//
// Endpoints replace the whole list of base, whereas Routes are merged by name. failover.New and
// Group.Reconfigure validate the result.
func (s Settings) Config(base failover.Config) failover.Config {
	c := base
	if len(s.Endpoints) > 0 {
		c.Endpoints = make([]failover.Endpoint, len(s.Endpoints))
		for i, e := range s.Endpoints {
			c.Endpoints[i] = failover.Endpoint{
				Name: e.Name, URL: e.URL, Zone: e.Zone, Priority: e.Priority,
				Weight: e.Weight, Capacity: e.Capacity, Internal: e.Internal, Host: e.Host,
			}
		}
	}
	set(&c.Zone, s.Zone)
	set(&c.Await, time.Duration(s.Await))
	set(&c.DrainOver, time.Duration(s.DrainOver))

	set(&c.Retry.MaxAttempts, s.Retry.MaxAttempts)
	set(&c.Retry.AttemptTimeout, time.Duration(s.Retry.AttemptTimeout))
	if s.Retry.AttemptTimeout < 0 {
		c.Retry.AttemptTimeout = 0 // which means none in a retry.Policy
	}
	set(&c.Retry.BaseDelay, time.Duration(s.Retry.BaseDelay))
	set(&c.Retry.MinDelay, time.Duration(s.Retry.MinDelay))
	set(&c.Retry.MaxDelay, time.Duration(s.Retry.MaxDelay))
	set(&c.Retry.MaxRetryAfter, time.Duration(s.Retry.MaxRetryAfter))

	set(&c.Budget.Ratio, s.Budget.Ratio)
	set(&c.Budget.MaxRatio, s.Budget.MaxRatio)
	set(&c.Budget.Burst, s.Budget.Burst)
	set(&c.Budget.Stipend, s.Budget.Stipend)
	set(&c.Budget.MaxMembers, s.Budget.MaxMembers)
	set(&c.Budget.PerSecond, s.Budget.PerSecond)

	set(&c.Breaker.Window, time.Duration(s.Breaker.Window))
	set(&c.Breaker.MinRequests, s.Breaker.MinRequests)
	set(&c.Breaker.FailureRatio, s.Breaker.FailureRatio)
	set(&c.Breaker.ConsecutiveFailures, s.Breaker.ConsecutiveFailures)
	set(&c.Breaker.OpenTimeout, time.Duration(s.Breaker.OpenTimeout))

	set(&c.Queue.MaxWait, time.Duration(s.Queue.MaxWait))
	set(&c.Queue.MaxCalls, s.Queue.MaxCalls)
	if s.Queue.UntilClientDeadline != nil {
		c.Queue.UntilClientDeadline = *s.Queue.UntilClientDeadline
	}

	s.HealthCheck.applyTo(&c.HealthCheck)

	if len(s.Routes) > 0 {
		c.Routes = map[string]failover.Route{}
		maps.Copy(c.Routes, base.Routes)
		for name, from := range s.Routes {
			r := c.Routes[name]
			set(&r.MaxAttempts, from.MaxAttempts)
			set(&r.AttemptTimeout, time.Duration(from.AttemptTimeout))
			c.Routes[name] = r
		}
	}
	return c
}

// set stores v in field unless v is zero.
func set[T comparable](field *T, v T) { *field = cmp.Or(v, *field) }
