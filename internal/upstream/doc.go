// Package upstream is where the calls of a process and its cluster meet. Each endpoint has its counters
// and the advice in force here.
//
// Packages retry, breaker and failover read advice and write counters; package gossip sends the
// counters to other members and publishes the advice. Nothing here sends messages, waits, or keeps a
// goroutine. The words that both sides use are in package facts.
package upstream
