// Package testenv adapts tests to their environment: it selects slow tests, schedules CPU-bound
// tests beside timing-sensitive ones, runs the tests that need real time, and reports
// whether the race detector is on.
//
//	go test ./...                        # a small sample of the expensive tests
//	THOROUGH=1 go test ./...             # the larger samples of .ci/run
//	REALTIME=1 go test -p 1 ./...        # also the tests that depend on real time
//	SLOW=1 go test -timeout 1h ./...     # all tests, as in .ci/soak
//
// SLOW=1 adds clusters in real time, long histories of the simulator, mutants, and all cases of the
// sampled tables.
package testenv
