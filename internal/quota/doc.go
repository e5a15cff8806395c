// Package quota shares what a vendor allows a whole account among the members of a cluster, without a store. It is
// pure: times, reports and answers go in, and decisions come out.
//
// A vendor allows 100 requests a second, or a million tokens a minute, and counts in windows, with a bucket, or in some other way. One number
// decides for all vendors: how much may be sent a second. The law (law.go) says how it is found:
//
//   - What the user states is where it begins. If nothing is stated, that is what headers tell.
//   - What is refused says how much was too much, and no more: one call of a hundred that is refused for another reason changes nothing.
//   - Headers of accepted calls are hints. They let calls go faster, and never stop anybody.
//   - Who is refused everything waits (client/refused.go): for as long as the vendor says, or until one call that tries is accepted.
//
// client.Member is a client's part, and Steward a steward's. Each process has one Member for each quota. A member that is alone runs the law by
// itself. Otherwise each quota has three stewards, who run it on what all members report, and answer with one number for all, the level:
// how much each member may send a second. A member that wants less than the level sends what it wants, and the others get equal parts of
// the rest (max-min fairness). Since all know the same number, demand can move from one member to another without a message.
//
// A member has a token bucket that fills at the second largest of the three levels. A call only looks at that bucket, and never waits for
// the network. Calls that have to wait stand in line, first come, first served.
//
// Stewards keep a sum of what was used too much or too little, and correct the level by it. For some seconds after a steward was appointed or
// the fleet has grown, members may report to others. Then it leaves them their parts, and saves nothing up.
//
// # Calls at the same time
//
// If Limit.Per is 0, the limit is one on calls under way: see concurrent.go. A call keeps its place until Settle says that it costs nothing any
// more. A member that is alone keeps the limit exactly.
//
// # Invariants
//
//  1. No single steward decides anything, since a member follows the second largest of three levels. And no single member: see believed.go.
//  2. A member that hears no stewards uses limit / (live + missing members), and the others leave just that much to it.
//     So both sides of a split network go on, and together they keep to the limit.
//  3. A level counts for 5 s.
//  4. Reports carry sums since the process began, so a lost, late or repeated one does no harm.
//  5. A member in the safe mode sends no more than two stewards have counted for it, or its part.
//  6. A call that costs more than the bucket holds goes when the bucket is full, and leaves a debt. One that costs more than the whole
//     limit never goes, and one that was refused leaves none.
//
// The limit is not a hard one: it holds as long as the vendor's burst covers what the stewards have not heard of yet.
//
// # Rejected alternatives
//
//   - Shares for each member by name: a message to each whenever demand moves.
//   - No stewards, everybody tells everybody: slower, and gossip would be full at 100 members.
//   - The limit divided by the number of replicas: half of it stays unused if some are busier than others.
//   - A model of the vendor's bucket or window, corrected by headers: wrong wherever a vendor does something else.
//   - A cut by a fixed part for each refusal: one in a hundred that has nothing to do with the limit costs most of the calls.
//   - Trying more soon after each cut: a little more gets through in waves, and twice as many are refused where the limit is lower than stated.
//   - No reserve for those who cannot be heard: 5 to 10 % of the calls refused while the network is cut.
package quota
