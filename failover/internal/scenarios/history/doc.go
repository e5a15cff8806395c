// Package history checks that a process with a past meets a fault as well as a new one. It has only tests.
//
// Each seed draws a program, its past, a rest of ten minutes or more, and a fault. The program then runs
// with and without that past, and must lose about as many calls, and send the failing server about as
// many requests. Each subtest is named after its seed. Active/passive groups are left out, because their choice is meant to last.
//
//	go test -v ./failover/internal/scenarios/history -timeout 0 -histories 300 -seed 1
package history
