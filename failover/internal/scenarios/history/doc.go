// Package history checks that a process with a past meets a fault as well as a new one. It has only tests.
//
// Each seed draws a program, its past, a rest of ten minutes or more, and a fault. The program then runs
// with and without that past, and must lose about as many calls, and send the failing server about as
// many requests. A small loss is allowed in about one of 100 pasts. Each subtest is named after its seed.
//
// The choice of an active/passive group, and what a quota has learned about its provider, are meant
// to last, so the guarantee does not cover them. After a time without any calls, the first ones must
// still probe an endpoint that was failing.
//
//	go test -v ./failover/internal/scenarios/history -timeout 0 -histories 300 -seed 1
package history
