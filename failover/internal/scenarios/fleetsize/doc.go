// Package fleetsize measures what a cluster costs and how fast it reacts, at several sizes. It has
// only tests.
//
// Real members gossip with encryption over the virtual network, which delays each packet by 0.2 to
// 2.2 ms and loses 1 % of them. A fleet goes through three phases:
//
//  1. The members start at even intervals over 10 s, and make no calls until the gossip about
//     that has ended. The seeds of each are up to 64 members that have started earlier.
//  2. Each member calls the same healthy service twice a second.
//  3. The service's only server returns 503.
//
// TestFleetSizes prints a table, and checks the targets that depend only on virtual time. Its
// default fleet is tiny. The stage fleetsize of .ci/soak runs this:
//
//	go test ./failover/internal/scenarios/fleetsize -v -timeout 0 -members 30,300,1000 -steady 3m
//
// All members share one process, so the figures have these limits:
//
//   - CPU time comes from a profile with 100 samples a second, and goes to the member whose label
//     the goroutine has inherited. It excludes the calls, the kernel's network stack, and whatever
//     has no label: the scheduler, background garbage collection and the functions of timers. The
//     members share the processor's caches, with each other and with the machine's other work.
//   - Work takes no virtual time, so the durations hold only for members that have enough CPU.
//   - Memory is the live heap and the stacks, without the garbage collector's headroom. A heap
//     profile has no labels, so an aggregator's addition is what its own code has allocated.
//   - Traffic excludes the headers of IP, UDP and TCP.
package fleetsize
