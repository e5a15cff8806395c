// Package aggregator implements cluster-wide admission control and the shared circuit breaker for
// one endpoint.
//
// Each service has three aggregators, and members apply what two of them agree on. An aggregator
// pools the members' reports and decides the admit ratio: the share of calls that may go to the
// endpoint. The package is pure. Reports, the verdicts of peer aggregators and the time go in, and
// a Decision comes out.
//
// # Admission control
//
// The goal is that of package limiter, applied to all members together: to keep latency within a
// target halfway between the baseline and the caller timeout. A replica with enough traffic finds
// its own concurrency limit faster and more accurately than the cluster could. A replica that
// calls once a second cannot, so it follows the admit ratio (admission.go):
//
//  1. While latency is within the target, all calls are admitted.
//  2. If latency exceeds the target, or the in-flight count shows that it will, the admitted rate
//     drops to the endpoint's throughput, less what is needed to drain its queue within the caller
//     timeout. Throttling does not begin in the first two ticks, which may follow a pause.
//  3. If the endpoint is unresponsive, only a few probes are admitted. As soon as two members get
//     responses, most of its known capacity is admitted again, or all calls if it has had no queue.
//  4. Otherwise the ratio grows: quickly up to the known capacity, and then by a fifth in each
//     feedback period.
//  5. If latency stays high when hardly any calls are admitted, load is not the cause, and that
//     latency becomes the baseline. So does latency that has risen in one step, and latency that
//     stays while throttling lowers the throughput. A further rise refutes a slowdown (slowdown.go).
//
// The admit ratio applies to new calls. Calls that wait in the members' queues get the capacity that
// is left, at a release rate (backlog.go).
//
// # Load shedding at the endpoint
//
// An endpoint with a short queue rejects excess calls instead of slowing down, so its successes do
// not rise with the attempts (shedding.go). If its latency rises too, retries are turned off, and stay
// off if that lowers the share of rejections (retrytest.go). They return every 30 s as a trial. If calls have
// criticality classes, members shed the least critical ones, which the endpoint could not serve
// anyway, so that it rejects none of the others.
//
// # Shared circuit breaker
//
// If all attempts fail, the shared circuit breaker opens in addition (circuitbreaker.go).
//
// # Invariants
//
//  1. The admit ratio is never 0, so probes are always sent.
//  2. One reporter among several cannot restrict an endpoint.
//  3. A report that is not newer than the same member's last one changes nothing.
//  4. An endpoint can ask for retries to wait (pushback). Aggregators share a pushback if two
//     reporters have seen it within 5 s. It lasts as long as the second longest of these reports
//     says, and at most 30 s.
package aggregator
