// Package member implements one member's side of the coordination protocol as a pure state machine.
// Messages, counter samples, the list of live members and the time go in. Messages to send and
// advice to follow come out as data. The package has no clock, goroutine, socket or random source.
// Package gossip drives one member from one goroutine over memberlist, and the simulator drives
// thousands. Package replay records the calls into a live member and checks that a fresh member
// produces the same output, which shows that both run the same core.
//
// Each service has three aggregators, chosen by rendezvous hashing. A verdict is one aggregator's
// decision about an endpoint. Advice is what is in force at a member, derived from the verdicts.
// If two aggregators crash at once, no new decision applies until memberlist has noticed, which takes
// some seconds.
//
// A member has two roles. As a reporter, it sends its counters to the aggregators of the services
// that it uses (report.go, outbox.go) and turns the verdicts that it receives into advice (view.go,
// advice.go). As an aggregator, it runs package aggregator on the members' reports (aggregator.go),
// publishes the verdicts (publish.go), and counts the replicas of each program whose policy differs
// from the majority's (policy.go). names.go bounds the services and endpoints that a member tracks.
// quota.go and retrypool.go handle quotas and shared retry budgets.
//
// # Invariants
//
//  1. A verdict counts only if its author is one of the service's aggregators according to this
//     member's own roster, and only if it is newer than that author's last one.
//  2. Advice restricts an endpoint, and delays its retries, only as far as two aggregators agree.
//     With fewer than two fresh verdicts nothing new is restricted. An existing admit ratio doubles
//     every second, and a pushback ends on schedule. For a member with enough traffic to find its
//     own concurrency limit, the admit ratio is informational.
//  3. A verdict that is based on a single reporter binds no other member.
//  4. Each member relays a change once, when it first sees it.
//  5. Aggregators know their peers' verdicts about every endpoint that is not CLOSED, whether or
//     not they use the service. Otherwise they could not tell what is in force.
//  6. Reports are sent at most once per tick, whatever the outcomes. Only a quota report may be sent
//     between two ticks.
//  7. No member can fabricate names to crowd out those that this member uses or that two other
//     members mention.
package member
