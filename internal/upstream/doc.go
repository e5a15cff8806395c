// Package upstream holds the state that the request path shares with the cluster's control loop.
// For each endpoint of a service it keeps the outcome counters, the advice in force (the
// restrictions that this process applies), the concurrency limiter, and the probe gate of the
// shared circuit breaker.
//
// Packages retry, breaker and failover read the advice and write the counters. Package gossip
// reports the counters to other members and publishes the advice. This package sends no messages,
// waits for no I/O and starts no goroutines. The types that both sides use are in package model.
package upstream
