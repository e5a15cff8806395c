package combinations

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/lastgood"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// A client is what one replica uses to call one service. It has only the parts that the service's
// features need.
type client struct {
	*service
	r      *replica
	config failover.Config

	group         *failover.Group
	groupForHooks atomic.Pointer[failover.Group] // Hooks may run before New returns.
	breaker       *breaker.Breaker
	policy        retry.Policy
	http          *http.Client
	perHost       *failoverhttp.PerHost
	grpc          grpc.ClientConnInterface
	cache         *lastgood.Cache[uint64, []byte]
	quotas        []*quota.Limiter

	closers []func()
}

func (r *replica) newClient(s *service, d dice) *client {
	c := &client{service: s, r: r}
	c.drawConfig(d)
	switch s.entry {
	case groupDo:
		c.openGroup()
	case retryDo:
		c.openPolicy(d)
	case http1, http2:
		c.openGroup()
		c.openTransport()
	case perHost:
		c.openPerHost(d)
	case grpcConn:
		c.openGroup()
		c.openConn()
	case grpcOptions:
		c.openGroup()
		c.openConnWithDialOptions()
	}
	if s.lastGood {
		c.openCache(d)
	}
	return c
}

func (c *client) onClose(f func()) { c.closers = append(c.closers, f) }

func (c *client) close() {
	for _, f := range c.closers {
		f()
	}
}

func (c *client) openGroup() {
	c.group = must(failover.New(c.name, c.config))
	c.groupForHooks.Store(c.group)
	c.w.watch(c.group)
	c.onClose(func() { c.group.Close() })
}

func (c *client) openCache(d dice) {
	config := lastgood.Config{
		FreshFor:   pick(d, 0, 200*ms),
		StaleFor:   pick(d, 0, 5*time.Second),
		MaxEntries: pick(d, 0, 2),
		Definitive: func(err error) bool { return errors.Is(err, errBroken) },
	}
	if c.r.telemetry != nil {
		c.r.telemetry.InstrumentCache(c.name, &config)
	}
	fetch := func(ctx context.Context, key uint64) ([]byte, error) {
		x := c.newNestedCall()
		return cachedValue(key), c.send(ctx, x, newDice(c.w.seed+2, x.id))
	}
	c.cache = must(lastgood.New(fetch, config))
}

// groups returns the client's group with its routes, or the groups of its PerHost.
func (c *client) groups() []*failover.Group {
	var all []*failover.Group
	if c.group != nil {
		all = append(all, c.group)
		if c.routes {
			all = append(all, c.group.Route(configuredRoute), c.group.Route(otherRoute))
		}
	}
	if c.perHost != nil {
		for _, srv := range c.servers {
			if g := c.perHost.Group(httptest.NewRequest(http.MethodGet, "http://"+srv.addr, nil)); g != nil {
				all = append(all, g)
			}
		}
	}
	return all
}
