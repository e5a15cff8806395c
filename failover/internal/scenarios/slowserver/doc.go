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
//
// # Results
//
// The worlds have deadlines of 0.4 to 10 s, one to twelve replicas, and HTTP, gRPC or Group.Do. The
// slowest responses come to take 0.4 to 0.9 of the deadline. The table has the mean share of failed
// calls in the next 30 s, or in eight deadlines if that is longer. docs/guarantees.md summarizes it.
//
//	go test ./failover/internal/scenarios/slowserver -v -timeout 0 -worlds 240 -seed 5000
//
//	the latency rises        separate replicas   a cluster   the worst of 60 worlds
//	at once                  0.4 %               0.6 %        7 %
//	gradually                6.2 %               5.8 %       52 %
//	in a restart of 3 s      3.9 %               5.7 %       53 %
//	for some replicas only   1.3 %               1.1 %       29 %
//
// The losses are highest when most responses take nearly all of the deadline. A gradual rise also
// costs more if a small share of the calls has a higher priority class, because the limiter then
// runs no trial.
//
// The same command draws 240 real overloads. There, successful calls use 97 % of the server's
// capacity with separate replicas, 98 % in a cluster, and 42 % with plain calls.
package slowserver
