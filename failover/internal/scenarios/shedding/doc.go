// Package shedding tests that a fleet does not amplify the load on a server that sheds it, while retries
// still cure failures that are unrelated to load. It has only tests.
//
// Each world of internal/testutil/sheddingworlds runs with plain calls, separate replicas and a cluster.
// benchmarks/shedding/README.md has the results, beside those of other libraries.
//
//	THOROUGH=1 go test ./failover/internal/scenarios/shedding -v -worlds 16 -seed 640100
package shedding
