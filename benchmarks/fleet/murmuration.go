package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// formationTimeout limits the wait for a cluster to form. It is long because a member that misses
// the gossip about a join learns of it only from the next exchange of full member lists.
const formationTimeout = 5 * time.Minute

func openAlone(_ context.Context, f *fleet, s *server, n int) error {
	for range n {
		if err := addGroup(f, s, nil); err != nil {
			return err
		}
	}
	return nil
}

func openCluster(ctx context.Context, f *fleet, s *server, n int) error {
	var members []*gossip.Cluster
	f.onClose(func() { _ = testbed.CloseAll(members, (*gossip.Cluster).Close) })

	// The random name and key keep concurrent fleets apart, even if one reuses another's port.
	key := make([]byte, 32)
	_, _ = rand.Read(key) // It never returns an error.
	config := gossip.Config{
		Cluster: "fleet-" + rand.Text(),
		Bind:    "127.0.0.1:0",
		Keys:    [][]byte{key},
		Logger:  slog.New(slog.DiscardHandler),
	}
	for range n {
		m, err := gossip.Join(ctx, config)
		if err != nil {
			return err
		}
		members = append(members, m)
		config.Seeds = []string{members[0].Addr()}
		if err := addGroup(f, s, m); err != nil {
			return err
		}
	}
	complete := func(m *gossip.Cluster) bool { return len(m.Members()) >= n }
	if err := testbed.AwaitAll(ctx, members, formationTimeout, complete); err != nil {
		return fmt.Errorf("waiting for the cluster to form: %w", err)
	}
	return nil
}

// addGroup adds a replica with the configuration of the project's README. The cluster may be nil.
func addGroup(f *fleet, s *server, cluster failover.Cluster) error {
	g, err := failover.New("payments", failover.Config{
		Cluster:   cluster,
		Endpoints: []failover.Endpoint{{URL: s.URL()}},
		Retry:     retry.Policy{AttemptTimeout: attemptTimeout},
	})
	if err != nil {
		return err
	}
	f.onClose(func() { _ = g.Close() })
	call, disconnect, err := s.protocol.connect(s, g)
	if err != nil {
		return err
	}
	f.onClose(disconnect)
	f.replicas = append(f.replicas, call)
	return nil
}
