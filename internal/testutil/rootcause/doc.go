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
//	go test ./internal/testutil/rootcause -v -timeout 0 -run Targets -worlds 6 -seed 1000
//	go test ./internal/testutil/rootcause -v -timeout 0 -run Targets -worlds 6 -services 12 -pods 5 -rate 60
//	go test ./internal/testutil/rootcause -v -run Targets -worlds 1 -seed 4 -kinds cycle -only cluster -transcripts
//
// A seed fixes a world, but not the order of goroutines, so the counts vary a little.
//
// All pods share one process, so none is ever short of CPU. They also share what the server middleware
// learns about optional dependencies, so a dependency is optional for all of its callers or for none.
// The alerts are computed in Go: a change of examples/kubernetes/monitoring.yaml needs the same change in
// alerts_test.go.
package rootcause
