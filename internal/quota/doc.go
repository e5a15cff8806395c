// Package quota implements a distributed rate limiter. It divides the limit that an API provider
// sets for an account among the members of a cluster by max-min fairness, without a store. The
// package is deterministic: times, reports and allocations go in, and decisions come out.
//
// A provider may allow 100 requests per second or a million tokens per minute, and may count in
// windows, with a token bucket, or in some other way. All of these are reduced to one number, the
// rate that may be sent per second. The Estimator finds it:
//
//   - It starts from the configured limit, or else from the limit in response headers.
//   - Rejections reduce the rate only by the excess that they show. One call in a hundred that is
//     rejected for another reason changes nothing.
//   - The headers of accepted calls never block calls. What they report as left admits calls beyond
//     that rate; see client/remainder.go.
//   - A member whose calls are all rejected pauses (client/pause.go), for as long as the provider
//     specifies or until a probe is accepted.
//
// Each process has one client.Member for each quota. A standalone member runs its own Estimator. In
// a cluster, each quota has three Aggregators, which run an Estimator on the reports of all
// members. They respond with one number for all, the level, which is the rate that each member may
// send. A member that wants less than the level sends what it wants, and the others get equal
// shares of the rest. Because all members have the same level, demand can move between them without
// a message.
//
// A member has a token bucket that fills at the second largest of the three levels. A call within
// that rate never waits for the network. Calls that must wait form a queue; see client/queue.go.
// While an allocation is expected, a call may join it if the highest level would admit it in time. It
// may also join it until other news has arrived; see client/provisional.go.
//
// The members' buckets together hold one second of the limit, or a fiftieth of the burst if that is
// more; see savings.go. An idle member's bucket fills at its equal share.
//
// Aggregators keep a balance of overuse and underuse, and correct the level by it. For some seconds
// after an aggregator was chosen or the cluster has grown, members may still report to other
// aggregators. During that time the aggregator reserves their shares and saves no unused capacity.
//
// # Concurrency limits
//
// If Limit.Per is 0, the limit applies to in-flight calls; see concurrent.go. A call keeps its slot
// until it is returned. A standalone member enforces the limit exactly.
//
// # Cost
//
// An aggregator's tick visits each member, and sorts them at most. Between ticks its work for one
// report does not grow with the fleet; see amortize.go.
//
// # Invariants
//
//  1. No single aggregator decides anything, because a member follows the second largest of three
//     levels. No single member does either; see memberstate.go.
//  2. A member that reaches no aggregators uses limit / (live + missing members), and the others
//     reserve exactly that much for it. So both sides of a partition continue, and together stay
//     within the limit.
//  3. A level is valid for 5 s.
//  4. Reports carry totals since the process started, so a lost, late or repeated report does no
//     harm.
//  5. A member in safe mode sends no more than two aggregators have acknowledged for it, or its
//     equal share.
//  6. A call that costs more than the bucket holds is admitted when the bucket is full, and leaves
//     a debt. A call that costs more than the whole limit is never admitted, and a rejected call
//     leaves no debt.
//
// The limit is not a hard one: it holds as long as the provider's burst covers the usage that has
// not yet been reported to the aggregators.
//
// # Rejected alternatives
//
//   - A separate share for each member needs a message to every member whenever demand moves.
//   - All-to-all reports without aggregators are slower, and would saturate gossip at 100 members.
//   - Dividing the limit by the number of replicas leaves half of it unused if some are busier than
//     others.
//   - A model of the provider's bucket or window, corrected by headers, is wrong for every provider
//     that works differently.
//   - Spreading a reported remainder evenly until its reset fails the calls of a short job.
//   - With a multiplicative decrease for each rejection, one unrelated rejection in a hundred calls
//     costs most of the throughput.
//   - Raising the rate soon after each decrease admits slightly more during spikes, but doubles the
//     rejections where the real limit is lower than configured.
//   - Without a reserve for unreachable members, 5 to 10 % of the calls are rejected during a
//     partition.
package quota
