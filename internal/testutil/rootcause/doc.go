// Package rootcause tests that every view names the culprit of a fault, and accuses no healthy service.
// It has only tests.
//
// A world is an application of three or four tiers that uses HTTP or gRPC, and is set up as
// docs/service-chains.md says. It runs in virtual time, and has a fault with a known culprit for 30 s.
// plan_test.go lists the kinds of fault, and views_test.go the views. A sentence is judged as a person on
// call would read it: "search is failing; its calls to stock fail" is right, and "search is failing"
// alone is wrong. Health.RootCauses is also checked by its fields.
//
// TestSample runs a few small worlds. TestTargets runs as many of each kind as -worlds says, with
// separate processes and in a cluster. It prints two tables, and checks the shares in goals_test.go.
//
//	go test ./internal/testutil/rootcause -v -timeout 0 -run Targets -worlds 12 -seed 272965168
//	go test ./internal/testutil/rootcause -v -timeout 0 -run Targets -worlds 6 -services 12 -pods 5 -rate 60
//	go test ./internal/testutil/rootcause -v -run Targets -worlds 1 -seed 4 -kinds cycle -only cluster -transcripts
//
// A seed fixes a world, but not the order of goroutines, so the counts vary from run to run. The library
// is near several of its targets, and most runs miss one. TestTargets logs each miss, and fails only if
// that is too large for sampling error; see sampling_test.go. More worlds make the limits tighter.
//
// All pods share one process, so none is ever short of CPU. They also share what the server middleware
// learns about optional dependencies, so a dependency is optional for all of its callers or for none.
// The alerts are computed in Go: a change of examples/kubernetes/monitoring.yaml needs the same change in
// alerts_test.go.
//
// # Results
//
// The first command above, whose applications have up to eight services, gave these counts. For the
// status, the log and the alerts, a cell has the runs in which that view names the culprit, and
// those in which it accuses something healthy even once. The last column has the members whose
// RootCauses name the culprit after 15 s.
//
//	fault                                 runs   status   log     alerts   members
//	one service, one pod or a flood       192    190, 2   192, 1  141, 0   614 of 640
//	two faults, an optional dependency,
//	a cycle, or a new member              120    120, 2   120, 1  111, 2   407 of 407
//	one replica's network                 24     19, 23   19, 22  0, 4     55 of 61
//	none                                  24     0, 0     0, 0    0, 0
//
// The first row varied as follows in 20 repetitions, of which ten had that seed and ten had drawn ones:
//
//	                                        range        target
//	runs in which the status accuses        0 to 4       at most 6
//	in which the log does                   0 to 6       at most 6
//	in which the alerts do                  0 to 2       0
//	members that name the culprit           95 to 99 %   at least 95.3 %
//
// The alerts accused something healthy in 4 of those 3,840 runs of a world. A replica that is also cut off
// from the gossip can only be named by its callers, as a bad pod. They often avoid it before enough calls
// have failed for an entry. At up to 6 % of all members, an entry outlasted its fault by more than 15 s.
// docs/root-cause.md lists the cases in which the result can be wrong.
package rootcause
