// Package testenv adapts tests to their environment: it selects slow tests, schedules CPU-bound
// tests beside timing-sensitive ones, repeats tests that fail on an overloaded machine, and reports
// whether the race detector is on.
//
//	go test ./...                        # some minutes on two cores
//	SLOW=1 go test -timeout 30m ./...    # all tests
//
// SLOW=1 adds clusters in real time, long histories of the simulator, mutants, and all cases of the
// tables of which a sample runs by default. The script .ci/soak sets it.
package testenv
