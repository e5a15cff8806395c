// Package switchover decides which endpoint of an active/passive group is in use. It is a
// deterministic state machine: outcomes, messages and the time go in, and messages and a Choice
// come out.
//
// # Agreement
//
// The Choice is a last-writer-wins register that is ordered by its epoch. Any member may raise the
// epoch, and then sends the new Choice to all peers. Periodic anti-entropy repairs lost messages
// and partitions. Every member holds the whole state, so there is no leader to lose. This is not
// consensus: the sides of a partition may make different choices until it heals.
//
// # Decisions
//
// A member that wants a switch first polls all peers for their evidence.
//
//   - Failover needs a grace period in which no member has had a success, and failures at two
//     members. A member whose peers have no evidence may decide on its own. Such a Choice is
//     unconfirmed, and any peer for which the old endpoint works can veto it.
//   - Failback needs two of the three members that run the health checks to agree.
//   - With Config.FleetSize, both need replies from a majority.
//   - An operator's override needs no poll, and suspends all other decisions.
//
// # Invariants
//
//  1. The epoch of a member never decreases.
//  2. Members that can exchange messages converge on one Choice.
//  3. While no endpoint works, the fleet returns to one that it has left at most once in holdDown.
package switchover
