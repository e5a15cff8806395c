// Package failover provides client-side load balancing, retries, circuit breaking and failover
// across the endpoints of a service.
//
// A Group holds the endpoints of one service, a circuit breaker and an adaptive concurrency limit
// for each endpoint, and the retry policy and retry budget that all calls share. Create one Group
// for each service, and call the service with Group.Do, or through an HTTP client (package
// failoverhttp) or a gRPC connection (package failovergrpc).
//
// # Load balancing
//
// The first attempt of a call goes to the preferred endpoints, which are the nearest ones by
// Endpoint.Zone and Endpoint.Priority. Among equally near endpoints the group uses the power of two
// choices. It picks one in round-robin order (at random if the weights differ), compares it with a
// second one by in-flight requests and recent latency, and uses the one that is likely to respond
// sooner. A slow endpoint therefore gets fewer calls, while equally fast endpoints share the calls
// by weight. An HTTP request is in flight until its response body has been read or closed, and a
// gRPC stream until it ends, but neither counts after hundreds of later calls. Outlier detection
// ejects an endpoint that does much worse than its siblings.
//
// An entry of Config.Endpoints may stand for all servers behind a DNS name; see Endpoint.URL.
// Config.Discover finds endpoints that are not in DNS. With Config.ActivePassive a group instead
// uses one endpoint at a time, and all replicas switch together.
//
// # Retries and spillover
//
// An endpoint that cannot be reached, or whose breaker rejects the call, is skipped without a
// backoff or a token from the retry budget. A retry prefers endpoints that the call has not tried,
// and costs one token. Successful calls earn tokens; see retry.Budget.
//
// The concurrency limit bounds the requests that this process has in flight to an endpoint. There
// is no limit until latency exceeds a target; the limit then adapts to keep latency within it.
//
// A call that fails at the preferred endpoints, or reaches their concurrency limit, may spill over
// to the next endpoint that is below its limit, once and without a backoff. That costs no token,
// unless the attempt was sent and the budget has a hard limit. If an equally near endpoint is
// healthy, a call with an isolated failure is retried there instead. If no endpoint can take the
// call, it is retried or, if nothing was sent, fails with a *breaker.OpenError that gives the
// source of the rejection and its reason. Before a call fails because the service is unavailable or
// busy, it waits in the group's queue as long as its deadline allows; see QueueConfig.
//
// If every breaker refuses a call, it may be sent as an early probe to the endpoint whose breaker
// has been open longest. Each endpoint gets at most two early probes a second, fewer if they time
// out, and all endpoints together at most four. A group with a single endpoint sends none if it
// sets breaker.Config.OpenTimeout.
//
// # Clusters
//
// All of this works in a single process. With Config.Cluster, replicas also share breaker state and
// the retry budget. That helps most where each replica makes too few calls to judge an endpoint by
// itself.
package failover
