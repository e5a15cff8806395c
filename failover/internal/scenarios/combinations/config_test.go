package combinations

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	configuredRoute = "r1" // It may be in Config.Routes.
	otherRoute      = "r2"
	healthPath      = "/healthz"
)

// drawConfig sets c.config.
func (c *client) drawConfig(d dice) {
	c.config = failover.Config{Cluster: c.r.cluster, Endpoints: c.drawEndpoints(d, 1), Shadow: c.shadow, Zone: c.r.zone}
	c.drawSettings(d, &c.config)
	if c.w.logs {
		c.config.Logger = c.w.logger
	}
	if c.hedge {
		c.config.Retry.Hedge = &retry.Hedge{Delay: c.hedgeDelay}
	}
	if c.checks {
		c.config.HealthCheck = c.healthCheck()
	}
	switch c.source {
	case oneWay, twoWay:
		c.config.ActivePassive = c.activePassive()
	case discovered:
		c.config.Subset = maybe(d, .3, 1, 2)
		c.config.Discover = c.resolver(d.fork())
		if d.chance(.5) {
			c.config.Discover = failover.Authoritative(c.config.Discover)
		}
	}
	c.addQuotas(d)
	if c.hooks {
		c.addHooks()
	}
	if c.r.telemetry != nil {
		c.r.telemetry.Instrument(&c.config)
	}
}

// drawSettings draws the settings that Reconfigure can change.
func (s *service) drawSettings(d dice, config *failover.Config) {
	p := s.tuned
	config.Retry.AttemptTimeout = maybe(d, .4, s.deadline/10, s.deadline/2)
	config.Retry.MaxAttempts = maybe(d, p, 1, 2, 5)
	if s.hedge { // The library rejects settings that leave no room for a hedge.
		if config.Retry.MaxAttempts == 1 {
			config.Retry.MaxAttempts = 2
		}
		if config.Retry.AttemptTimeout <= s.hedgeDelay {
			config.Retry.AttemptTimeout = 0
		}
	}
	config.Retry.BaseDelay = maybe(d, p, -1, 10*ms, 500*ms)
	config.Retry.MaxRetryAfter = maybe(d, p, -1, 500*ms)
	config.Queue.MaxWait = maybe(d, p, -1, 500*ms, 20*time.Second)
	config.Queue.MaxCalls = maybe(d, p, 1, 10)
	config.Queue.UntilClientDeadline = d.chance(p)
	config.Await = maybe(d, p, 3*time.Second)
	config.DrainOver = maybe(d, .5, -1, time.Second)
	config.Budget.Ratio = maybe(d, p, .1, 1)
	config.Budget.PerSecond = maybe(d, p, 2., 50)
	config.Breaker.ConsecutiveFailures = maybe(d, p, -1, 2)
	config.Breaker.OpenTimeout = maybe(d, p, 100*ms, 5*time.Second)
	config.Routes = nil
	if s.routes && d.chance(.6) {
		route := failover.Route{AttemptTimeout: maybe(d, .5, -1, s.deadline/4), MaxAttempts: maybe(d, .5, 2, 3)}
		config.Routes = map[string]failover.Route{configuredRoute: route}
	}
}

func (s *service) healthCheck() failover.HealthCheck {
	switch s.entry {
	case http1, http2:
		return failoverhttp.HealthCheck(healthPath)
	case grpcConn:
		return failovergrpc.HealthCheck("")
	}
	return failover.HealthCheck{Check: func(_ context.Context, e failover.Endpoint) error {
		s.w.checkNotClosed("a health check")
		if !s.w.serverOf(e).healthy() {
			return errUnavailable
		}
		return nil
	}}
}

// activePassive returns the same settings for all replicas.
func (s *service) activePassive() *failover.ActivePassive {
	settings := &failover.ActivePassive{
		TwoWay:    s.source == twoWay,
		FleetSize: maybe(newDice(s.w.seed, 1), .3, s.w.members),
	}
	if s.checks {
		settings.FailbackAfter = 2 * time.Second
		settings.OneWay = s.source == oneWay // FailbackAfter alone would make the group two-way.
	}
	return settings
}

// resolver is slow, fails and omits endpoints until the world is calm.
func (s *service) resolver(d dice) failover.ResolverFunc {
	return func(ctx context.Context) ([]failover.Endpoint, error) {
		s.w.checkNotClosed("a lookup")
		if s.w.calm() {
			return s.drawEndpoints(d, 1), nil
		}
		sleep(ctx, maybe(d, .2, 10*ms, 3*time.Second))
		return maybe(d, .9, s.drawEndpoints(d, .6)), maybe(d, .1, errUnavailable)
	}
}

// addHooks sets hooks that count starts and ends, format their arguments, and call back into the
// group.
func (c *client) addHooks() {
	w := c.w
	onEvent := func(hook string, event any) {
		w.checkNotClosed(hook)
		w.checkViews(event)
		if g := c.groupForHooks.Load(); g != nil {
			g.Explain()
		}
	}
	c.config.Retry.Hooks = retry.Hooks{
		CallStart: func(ctx context.Context, _ string) context.Context {
			w.openCalls.Add(1)
			return ctx
		},
		CallEnd: func(_ context.Context, info retry.CallInfo) {
			w.openCalls.Add(-1)
			w.checkText(info.Err)
		},
		AttemptStart: func(ctx context.Context, _ retry.Attempt) context.Context {
			w.openAttempts.Add(1)
			return ctx
		},
		AttemptEnd: func(_ context.Context, _ retry.Attempt, err error) {
			w.openAttempts.Add(-1)
			w.checkText(err)
		},
		Queued:  func(_ context.Context, _ string, wait inspect.QueueWait) { w.checkViews(wait) },
		Decided: func(_ context.Context, decision retry.Decision) { w.checkViews(decision) },
	}
	c.config.Hooks = failover.Hooks{
		DivertedFor: func(_ context.Context, why *failover.DivertedError) { w.checkViews(why) },
		Failed:      func(_ context.Context, _ string, err error) { w.checkText(err) },
		Incident:    func(i failover.Incident) { onEvent("Hooks.Incident", i) },
		Switched:    func(a failover.Active) { onEvent("Hooks.Switched", a) },
	}
	c.config.Breaker.Hooks = breaker.Hooks{
		StateChange: func(_, _ string, _, to breaker.State) { onEvent("Hooks.StateChange", to) },
		Refused:     func(_ context.Context, err *breaker.OpenError) { w.checkViews(err) },
	}
}
