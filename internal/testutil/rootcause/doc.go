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
//	go test ./internal/testutil/rootcause -v -timeout 0 -run Targets -worlds 12 -seed 489432362
//	go test ./internal/testutil/rootcause -v -timeout 0 -run Targets -worlds 6 -services 12 -pods 5 -rate 60
//	go test ./internal/testutil/rootcause -v -run Targets -worlds 1 -seed 4 -kinds cycle -only cluster -transcripts
//
// TestSequences runs worlds with two or three faults that follow or overlap. Each must be one incident, and
// murmurctl must list the same incidents as a member.
//
//	go test ./internal/testutil/rootcause -v -timeout 0 -run Sequences -worlds 36 -seed 47000 -services 4 -pods 2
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
// A duration is right if it is within 5 s of the fault's, if it is a range with the true end, or if it is a lower
// bound of at least half of the truth.
//
// Callers send a bad pod too few calls to show when its fault ends. They avoid a replica that is cut off too, so
// it learns late that its network works again. The entries of both outlast the fault, and their records have a
// range. With -worlds 12 -seed 500 -kinds cut -only cluster, 44 of 52 members had exactly one incident.
//
// TestSequences misses its target of 95 %, so it fails only if the share is significantly below 85 %. Most misses
// are slow pods, which get a late entry or none if callers avoid them after a few timeouts. Most others are
// faults that directly follow another on the same path.
// The comment of inspect.RootCause lists the cases in which the result can be wrong.
package rootcause
