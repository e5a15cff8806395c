// Package failover adds load balancing, retries, circuit breaking and failover to the calls of a
// service. Create one [Group] for each service with [New], list its endpoints in the [Config], and
// make calls with [Group.Do]. Packages failoverhttp and failovergrpc make HTTP and gRPC clients use
// a Group.
//
//	payments, err := failover.New("payments", failover.Config{Endpoints: endpoints})
//	err = payments.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
//		return fetchInvoice(ctx, e.URL)
//	})
//
// Each [Endpoint] has a circuit breaker and an adaptive concurrency limit. A first attempt goes to
// one of the nearest endpoints, by zone and priority. If it fails or is rejected, and the error is
// not final, the call moves to another endpoint, is retried within the retry budget, or waits for
// the service to recover. By default it waits through 10 s of an outage, as far as its deadline
// allows. If you set attempts, delays or breaker thresholds, also set [QueueConfig.MaxWait] to keep
// that wait. [What happens to a call] has the rules, and [Group.Explain] shows what your settings
// amount to.
//
// All of this works in a single process. With [Config.Cluster], replicas share breaker state and
// the retry budget. The manual describes [load balancing], [discovery] and [active/passive
// failover].
//
// [What happens to a call]: https://github.com/murmuration-go/murmuration/blob/main/docs/contract.md
// [load balancing]: https://github.com/murmuration-go/murmuration/blob/main/docs/failover.md
// [discovery]: https://github.com/murmuration-go/murmuration/blob/main/docs/discovery.md
// [active/passive failover]: https://github.com/murmuration-go/murmuration/blob/main/docs/active-passive.md
package failover
