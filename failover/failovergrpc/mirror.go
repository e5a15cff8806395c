package failovergrpc

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/serviceconfig"
)

// A redirected client must not depend on its own target, but grpc.WithBlock and GetState look at the
// client's connection. So that gets a load balancer which dials nothing, and mirrors the state of
// the Conn.

const mirrorName = "murmuration_mirror"

// gRPC finds load balancers only in a global registry, and configures them only with JSON. So the
// service config names the Conn by a number.
var (
	mirrored     sync.Map // the open Conns that have redirected clients, by Conn.mirrorID
	lastMirrorID atomic.Uint64
)

func init() { balancer.Register(mirrorBuilder{}) }

// registerMirror lets mirrors find c until it is closed.
func (c *Conn) registerMirror() {
	c.mirrorID = lastMirrorID.Add(1)
	mirrored.Store(c.mirrorID, c)
	context.AfterFunc(c.life, func() { mirrored.Delete(c.mirrorID) })
}

// mirrorOptions returns the options that install a mirror. The resolvers prevail over a default
// service config that the client sets later, and the default config covers all other schemes.
func (c *Conn) mirrorOptions() []grpc.DialOption {
	config := fmt.Sprintf(`{"loadBalancingConfig":[{%q:{"conn":%d}}]}`, mirrorName, c.mirrorID)
	return []grpc.DialOption{
		grpc.WithDefaultServiceConfig(config),
		grpc.WithResolvers(mirrorResolver{c, "dns", config}, mirrorResolver{c, "passthrough", config}),
	}
}

// mirrorResolver selects the mirror without looking up the client's target.
type mirrorResolver struct {
	conn           *Conn
	scheme, config string
}

func (r mirrorResolver) Scheme() string                      { return r.scheme }
func (mirrorResolver) ResolveNow(resolver.ResolveNowOptions) {}
func (mirrorResolver) Close()                                {}

func (r mirrorResolver) Build(target resolver.Target, cc resolver.ClientConn, opts resolver.BuildOptions) (resolver.Resolver, error) {
	if r.conn.target.admits(target.String()) {
		r.conn.adopt(identityBehind(cc)) // the TLS handshake may need the authority
	}
	if opts.DisableServiceConfig { // the client may have its own load balancer, which needs addresses
		return resolver.Get(r.scheme).Build(target, cc, opts)
	}
	// An error would only ask for another lookup.
	_ = cc.UpdateState(resolver.State{Addresses: []resolver.Address{{Addr: target.Endpoint()}}, ServiceConfig: cc.ParseServiceConfig(r.config)})
	return r, nil
}

type mirrorConfig struct {
	serviceconfig.LoadBalancingConfig `json:"-"`

	Conn uint64 `json:"conn"`
}

type mirrorBuilder struct{}

func (mirrorBuilder) Name() string { return mirrorName }

func (mirrorBuilder) ParseConfig(text json.RawMessage) (serviceconfig.LoadBalancingConfig, error) {
	var c mirrorConfig
	err := json.Unmarshal(text, &c)
	return c, err
}

func (mirrorBuilder) Build(cc balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	return &mirror{client: cc, closed: make(chan struct{})}
}

// mirror is the load balancer of a redirected client.
type mirror struct {
	client  balancer.ClientConn
	start   sync.Once
	connect atomic.Bool // the client has asked for a connection, and none has been ready since
	closed  chan struct{}
}

func (*mirror) ResolverError(error)                                        {}
func (*mirror) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}
func (m *mirror) ExitIdle()                                                { m.connect.Store(true) }
func (m *mirror) Close()                                                   { close(m.closed) }

func (m *mirror) UpdateClientConnState(s balancer.ClientConnState) error {
	config, _ := s.BalancerConfig.(mirrorConfig)
	m.start.Do(func() {
		found, _ := mirrored.Load(config.Conn)
		if c, ok := found.(*Conn); ok && c.begin() {
			m.ExitIdle()
			go m.follow(c)
		} else {
			m.report(connectivity.TransientFailure)
		}
	})
	return nil
}

// report sets the client's state. No call reaches the picker.
func (m *mirror) report(s connectivity.State) {
	m.client.UpdateState(balancer.State{ConnectivityState: s, Picker: base.NewErrPicker(balancer.ErrNoSubConnAvailable)})
}

// mirrorInterval is how often a mirror reads the state while the client awaits no connection.
const mirrorInterval = 250 * time.Millisecond

// follow reports the state of c until c or the mirror is closed.
func (m *mirror) follow(c *Conn) {
	defer c.calls.Done()
	for {
		state, interval := c.bestState(), mirrorInterval
		if state == connectivity.Ready {
			m.connect.Store(false)
		} else if m.connect.Load() {
			c.links.each(func(l *link) {
				l.pollName(c.life)
				if l.state() == connectivity.Idle { // a parked link stays parked
					l.Connect()
				}
			})
			state, interval = c.bestState(), readyPollInterval
		}
		m.report(state)
		select {
		case <-time.After(interval):
		case <-m.closed:
			return
		case <-c.life.Done():
			m.report(connectivity.TransientFailure)
			return
		}
	}
}

// bestState combines the states of the links, as gRPC's own load balancers do.
func (c *Conn) bestState() connectivity.State {
	var states balancer.ConnectivityStateEvaluator
	c.links.each(func(l *link) { states.RecordTransition(connectivity.Shutdown, l.state()) })
	return states.CurrentState()
}
