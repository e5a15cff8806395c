package main

import (
	"context"
	"fmt"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/gossip"
)

// The indexes of the strategies.
const (
	withRetries = iota
	withBreaker
	withShortBreaker
	withTunedBreaker
	withoutCluster
	withCluster
)

const (
	attemptTimeout = time.Second      // of the other clients, and of Murmuration with -attempt-timeout
	callTimeout    = 10 * time.Second // of all strategies
)

// client is one replica's client of one service.
type client interface {
	Call(ctx context.Context, path string) error
	Close()
}

// strategy is one way to call a service.
type strategy struct {
	name      string // in JSON
	title     string // in tables
	about     string
	clustered bool
	newClient func(*service, *gossip.Cluster) (client, error)
}

func strategies(s settings) []strategy {
	configuration, newClient := "the defaults", groupClients(0)
	if s.withAttemptTimeout {
		configuration, newClient = "an AttemptTimeout", groupClients(attemptTimeout)
	}
	return []strategy{
		withRetries: {
			name: "retries", title: "plain retries", newClient: plainClients(usualDelays, nil),
			about: "fails over, and retries after about 1, 2 and 4 s, with jitter",
		},
		withBreaker: {
			name: "gobreaker, default", title: "gobreaker 60 s", newClient: plainClients(usualDelays, &gobreaker.Settings{}),
			about: "the same behind gobreaker with its defaults, which opens for 60 s",
		},
		withShortBreaker: {
			name: fmt.Sprintf("gobreaker %v, our rule", s.open), title: fmt.Sprintf("gobreaker %g s", s.open.Seconds()),
			newClient: plainClients(usualDelays, shortOutageSettings(s.open)),
			about:     fmt.Sprintf("opens for %g s after 10 failures in a row, or half of 20", s.open.Seconds()),
		},
		withTunedBreaker: {
			name: "gobreaker, tuned", title: "gobreaker tuned", newClient: plainClients(tunedDelays, &tunedSettings),
			about: "fitted to this demo: opens for 1 s after 3 failures; one retry within 8 s",
		},
		withoutCluster: {
			name: "murmuration, no cluster", title: "Murmuration alone", newClient: newClient,
			about: configuration + "; each replica has its own breaker and retry budget",
		},
		withCluster: {
			name: "murmuration", title: "Murmuration cluster", newClient: newClient, clustered: true,
			about: configuration + "; the replicas share both by gossip",
		},
	}
}
