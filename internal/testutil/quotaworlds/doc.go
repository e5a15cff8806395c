// Package quotaworlds tests shared quotas in drawn worlds, with real members in virtual time. A world
// has a provider with some kind of limit and headers, a fleet, a demand and a fault. Its calls are made
// twice: through a quotahttp.Transport, and by clients without a limiter. Neither retries. The goals are:
//
//   - While demand is under 80 % of the limit, at most 1 % more calls fail with the limiter.
//   - Above the limit, the fleet is served at least 95 % as much as clients without a limiter, and at
//     most 2 % of its requests are rejected.
//   - A minute after a fault has ended, the first goal holds again.
//
// benchmarks/quota/README.md has the command that prints the table of results.
package quotaworlds
