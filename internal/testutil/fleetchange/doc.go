// Package fleetchange compares a cluster with separate replicas while the fleet changes. It has only
// tests. Groups and members are real, servers are models, and time is virtual.
//
// A world has an outage, a hang or an overload, and one event before, during or after it: a deploy,
// scaling, the loss of aggregators, a partition, or an earlier fault. TestSample runs a few small
// worlds. TestDrawn runs as many as -worlds says, and prints a row for each world and each event.
// On average, a cluster must lose no more calls than separate replicas.
//
//	go test ./internal/testutil/fleetchange -v -timeout 0 -run Drawn -worlds 150 -seed 1
//	go test ./internal/testutil/fleetchange -v -run Drawn -worlds 1 -seed 141 -timeline
//
// A seed fixes the calls, but not the timing of gossip or the choice of aggregators, so the
// cluster's figures vary between runs.
package fleetchange
