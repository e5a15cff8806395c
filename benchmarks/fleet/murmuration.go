package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// formationTimeout limits the wait for a cluster to form. It is long because a member that misses
// the gossip about a join learns of it only from the next exchange of full member lists.
const formationTimeout = 5 * time.Minute

// A configuration holds the settings in which a group differs from the defaults.
type configuration struct{ attemptTimeout time.Duration }

var (
	defaults    = configuration{}
	withTimeout = configuration{attemptTimeout: attemptTimeout}
)

func (c configuration) openAlone(f *fleet, s *trial.Server, n int) error {
	for range n {
		if err := c.addGroup(f, s, nil); err != nil {
			return err
		}
	}
	return nil
}

// openCluster adds a replica for each of the fleet's members.
func (c configuration) openCluster(f *fleet, s *trial.Server, _ int) error {
	for _, m := range f.members {
		if err := c.addGroup(f, s, m); err != nil {
			return err
		}
	}
	return nil
}

// formCluster adds n members, and waits until they know each other. The caller closes the cluster.
func formCluster(ctx context.Context, cluster *testbed.Fleet, n int) error {
	// The random name and key keep concurrent fleets apart, even if one reuses another's port.
	key := make([]byte, 32)
	_, _ = rand.Read(key) // It never returns an error.
	config := gossip.Config{Cluster: "fleet-" + rand.Text(), Keys: [][]byte{key}}
	for range n {
		if _, err := cluster.Join(ctx, config); err != nil {
			return err
		}
		config.Seeds = []string{cluster.Members()[0].Addr()}
	}
	if err := cluster.AwaitFormation(ctx, formationTimeout); err != nil {
		return fmt.Errorf("waiting for the cluster to form: %w", err)
	}
	return nil
}

// addGroup adds a replica. The cluster may be nil.
func (c configuration) addGroup(f *fleet, s *trial.Server, cluster failover.Cluster) error {
	call, err := f.connect(s, &failover.Config{
		Cluster:   cluster,
		Endpoints: []failover.Endpoint{{URL: s.URL()}},
		Retry:     retry.Policy{AttemptTimeout: c.attemptTimeout},
	})
	if err != nil {
		return err
	}
	f.replicas = append(f.replicas, call)
	return nil
}
