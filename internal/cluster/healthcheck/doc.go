// Package healthcheck decides when a member runs the health check of an endpoint, and which
// endpoints fail theirs. It is a deterministic state machine: results, reports and the time go in,
// and the checks to start, a report and the failing endpoints come out.
//
// # Rules
//
//  1. Members rank by rendezvous hashing. A member checks an endpoint unless three members of a
//     higher rank report on it. The lower its rank, the longer it waits before it fills a vacancy.
//  2. A checker's status of an endpoint changes after two equal results in a row.
//  3. A checker follows its own status. Any other member follows two of the three checkers, and
//     keeps its last decision while no two agree.
//  4. Each member checks an endpoint on its own machine, and exchanges no reports about it.
//
// Choosing the checkers from the member list alone was rejected: the list does not say which pods a
// member knows, whether it can run the check, or whether its reports arrive. Rule 1 covers subsets,
// dead checkers and partitions alike, much as Trickle (RFC 6206) suppresses redundant senders.
package healthcheck
