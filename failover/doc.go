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
// the service to recover. By default it waits through 10 s of an outage, or 30 s with a cluster and
// a deadline, as far as that deadline allows. [What happens to a call] has the rules, and [Group.Explain]
// shows what your settings amount to.
//
// All of this works in a single process. With [Config.Cluster], replicas share breaker state and
// the retry budget. The manual describes [load balancing], [discovery] and [active/passive
// failover].
//
// # Spillover
//
// Spillover to a standby with callers of its own backs off once requests queue there for about 100 ms. The
// group assumes such callers only if the standby is in another Zone, or if members of the cluster prefer it.
// Spillover can exceed a Capacity in the first seconds.
//
// # Outlier ejection
//
// A preferred pod is ejected if it fails or hangs clearly more than its siblings, or if it alone responds to
// most requests with 429. Its traffic returns gradually as probes succeed. Calls that would probably survive a
// failure there, such as reads, probe it about once a second at first, and every 5 s in the end. Other calls do
// so far more rarely.
//
// # An unresponsive endpoint
//
// Without an AttemptTimeout, new calls leave an endpoint that has not responded to any request for about half a
// second, or longer if it is usually slow.
//
//   - They go to a standby that is healthy and has no queue, but only seven at a time until one has succeeded.
//   - They stay if the standby fails its health check, even one that fails everywhere, or has returned several
//     errors such as 404 in a row, which the primary did not.
//   - If the standby refuses only writes, reads go there. Writes mostly stay, and can expire.
//   - A pod with healthy siblings still gets calls as load balancing decides, until its requests pile up.
//
// A pause looks the same as a hang, and so do several slow requests in a row, so this rule rejects no call. It
// cancels only its probes, after half of their deadline or 10 s. If requests in flight must survive a hang, set
// an AttemptTimeout. You also need one for gRPC streams and uploads, or if you have set OpenTimeout, because
// the rule does not apply then. To keep calls from the standby in a pause, set the AttemptTimeout to their
// deadline.
//
// If the standby accepts writes only after a promotion, use active/passive failover. If the standby hangs too,
// or returns only errors, each replica loses about seven calls at each of its endpoints. A health check
// prevents that. Give a small standby a Capacity, or calls can expire in its queue.
//
// # Probing a failing endpoint
//
// While another endpoint is healthy, the rate of probes depends on what a failed probe costs its call. A call
// that would be lost, such as a POST or an RPC that gets INTERNAL, is a probe every 10 to 25 s, and only if there are
// no other calls. At most one in ten such calls is a probe, so at one write a minute the probes are at least
// ten minutes apart.
//
// A busy service that only writes may stay on its standby for about 25 s after a long outage, and a fleet
// sometimes for a minute or two. With a health check it returns within seconds. If you set OpenTimeout, any
// call probes at that pace instead.
//
// Even after a short fault, writes can return late in two cases:
//
//   - Without an AttemptTimeout, they need about 10 s more if most pods have dropped requests, or many requests
//     have piled up at one.
//   - Beside a small standby with a health check, they need about 4 s more, unless it has a Capacity.
//
// # Limits
//
//   - Long timeouts and large uploads delay the detection of a hang. Callers that give up within the usual
//     latency give little evidence of one.
//   - A nearly idle only endpoint that hangs can get up to 500 requests before calls are queued, because
//     they may be using up stale connections.
//   - A slow pod that has had few calls can be ejected as unresponsive when it suddenly gets them all.
//   - Without a cluster, each queue paces only its own calls, so many low-traffic replicas can overload a small
//     server when it returns.
//   - A nearly full zone can lose its own calls, mainly fail-fast ones, when many replicas spill over to it.
//   - With cache hits or a long tail of latencies, the peak after an outage can be more than twice the manual's
//     bound. Lower QueueConfig.MaxCalls if your server cannot take that.
//   - If only one replica of a program has been calling a service, it follows its own limits and ejections,
//     whose source is local.
//   - The service of your own retry.Budget counts towards a cluster's 256 services until the cluster is closed.
//
// [What happens to a call]: https://github.com/murmuration-go/murmuration/blob/main/docs/contract.md
// [load balancing]: https://github.com/murmuration-go/murmuration/blob/main/docs/failover.md
// [discovery]: https://github.com/murmuration-go/murmuration/blob/main/docs/failover.md#discovery
// [active/passive failover]: https://github.com/murmuration-go/murmuration/blob/main/docs/active-passive.md
package failover
