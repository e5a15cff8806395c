package main

import (
	"context"
	"slices"
)

// A client is a library in one configuration.
type client struct {
	name    string
	gossips bool // whether each replica is a gossip member

	// open adds n replicas that call s to the fleet.
	open func(ctx context.Context, f *fleet, s *server, n int) error
}

func (c client) String() string { return c.name }

var clients = []client{
	{"cluster", true, openCluster},
	{"alone", false, openAlone},
	{"gobreaker", false, openGobreaker},
	{"distributed", false, openDistributed},
}

// A fleet is the replicas of one trial and the resources that they hold.
type fleet struct {
	replicas []caller
	closers  []func()
}

func openFleet(ctx context.Context, c client, s *server, n int) (*fleet, error) {
	f := new(fleet)
	if err := c.open(ctx, f, s, n); err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

// onClose registers a function for close, which calls the last one first.
func (f *fleet) onClose(closer func()) { f.closers = append(f.closers, closer) }

func (f *fleet) close() {
	for _, closer := range slices.Backward(f.closers) {
		closer()
	}
}
