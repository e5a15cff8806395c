// Package member is one member's part in the coordination, written as a pure state machine.
// Messages, samples of counters, the list of live members and the time go in; messages to send
// and advice to follow come out as data. It has no clock, goroutine, socket or random source.
// Package gossip drives one member from one goroutine over memberlist; a simulator drives
// thousands. To show that both run the same core, the calls into a live member and its answers
// can be recorded by package recording: a fresh member gives the same answers to the same calls.
//
// A member has two roles. As a reporter it tells what it saw to the stewards of the services that
// it uses (report.go, mail.go) and turns the verdicts it hears into advice (view.go). Each service has three
// stewards, chosen by rendezvous hashing. As a steward, a member runs package law on the members' reports
// (steward.go), and counts for each program the replicas whose policy differs from that of most
// (policy.go). names.go decides which names of services and endpoints a member keeps. Its part in quotas
// is in quota.go.
//
// # Invariants
//
//  1. A verdict counts only if its author is one of the service's stewards according to this
//     member's own list of members, and only if it is newer than the last one from that author.
//  2. Advice restricts an endpoint, and makes its retries wait, only as far as two stewards
//     agree. With fewer than two fresh verdicts nothing new is restricted. An existing
//     restriction is kept for 10 s and then relaxed, and waits end when they were to end.
//     A member that makes enough calls to know by itself how many there is room for is only told.
//  3. A verdict that rests on a single reporter binds no other member.
//  4. Each member passes a change on once, when it first sees it.
//  5. Stewards know what the other stewards decide about every endpoint that is not CLOSED,
//     whether or not they use the service. Without that they could not tell what is in force.
//  6. Reports are sent at a fixed rate, whatever the outcomes were. Only about a quota there may be one between two ticks.
//  7. No member can make up names to crowd out those that this member uses or that two other
//     members mention.
package member
