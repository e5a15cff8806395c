// Package slowserver tests that groups tell a server that has become slower from one that is full. It
// has only tests.
//
// TestSlowerServers draws worlds in which a server without a queue changes its latency: at once,
// gradually, after a restart, or for some replicas only. Every response still meets the deadline, so
// plain calls lose none. TestFullServers is its counterpart, and draws real overloads, which must stay
// limited. Both draw the variance of the latency, the deadline, the call rate, the fleet and the entry
// point, and run each world with separate replicas and in a cluster.
//
//	go test ./failover/internal/scenarios/slowserver -v -timeout 0 -worlds 400 -seed 1000
//	go test ./failover/internal/scenarios/slowserver -v -run Slower -worlds 400 -only 'ramp.*gRPC'
//
// A seed fixes a world and its calls, but not the timing of gossip or the library's random numbers.
package slowserver
