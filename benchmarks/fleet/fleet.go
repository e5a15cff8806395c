package main

import (
	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A client is a library in one configuration.
type client struct {
	name    string
	gossips bool // whether each replica is a gossip member

	// open adds n replicas that call s to the fleet.
	open func(f *fleet, s *trial.Server, n int) error
}

func (c client) String() string { return c.name }

var clients = []client{
	{"plain", false, openPlain},
	{"retries", false, openRetries},
	{"alone", false, defaults.openAlone},
	{"cluster", true, defaults.openCluster},
	{"alone-timeout", false, withTimeout.openAlone},
	{"cluster-timeout", true, withTimeout.openCluster},
	{"gobreaker", false, openGobreaker},
	{"distributed", false, openDistributed},
}

// openPlain adds replicas whose calls make one attempt, which only the deadline ends.
func openPlain(f *fleet, s *trial.Server, n int) error {
	for range n {
		call, err := f.connect(s, nil)
		if err != nil {
			return err
		}
		f.replicas = append(f.replicas, call)
	}
	return nil
}

// A fleet is the replicas of one trial and the resources that they hold.
type fleet struct {
	protocol protocol
	service  string            // differs between the trials that share a cluster
	members  []*gossip.Cluster // one for each replica if the client gossips; the cohort closes them
	replicas []trial.Caller
	closers  []func()
}

func openFleet(t setup, s *trial.Server, members []*gossip.Cluster) (*fleet, error) {
	f := &fleet{protocol: t.protocol, service: "payments-" + t.fault.name, members: members}
	if err := t.client.open(f, s, t.replicas); err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

// connect returns a caller with its own connections, whose calls go through a group. Without a
// group, each call is a single attempt. gRPC's reconnection backoff is left at the default of
// grpc-go or of failovergrpc.
func (f *fleet) connect(s *trial.Server, group *failover.Config) (trial.Caller, error) {
	call, closeClient, err := s.Connect(testbed.ClientConfig{Service: f.service, Group: group})
	if err != nil {
		return nil, err
	}
	f.closers = append(f.closers, closeClient)
	return call, nil
}

func (f *fleet) close() {
	for _, closeClient := range f.closers {
		closeClient()
	}
}
