//go:build linux

package main

import (
	"slices"
	"time"
)

// A scenario is a fault of -root-cause, with the expected culprit.
type scenario struct {
	fault
	culprit   string // a service, a pod or the job; empty if nothing is wrong
	throttles bool   // the leaves call the provider for each request, and the fault lowers its limit
	unguarded bool   // the leaves call the database without a group, so no member can name it
	hangsUp   bool   // the clients have no deadline, but cancel their requests after that time
	job       jobKind
}

// jobKind says whether a batch job floods the leaves.
type jobKind int

const (
	noJob      jobKind = iota
	newJob             // its process starts with the fault
	runningJob         // it has had little traffic during the warm-up
)

const (
	scenarioLength = 20 * time.Second
	scenarioWarmup = 25 * time.Second // the limiter needs 20 s to learn the usual request rate
	aftermath      = 15 * time.Second // for which the members are watched after the fault

	providerName = "provider"
	jobName      = "job"
)

// Most quotas are lower than in faults. With those, members can lose no request, and the cache is
// full again long before the end.
var scenarios = []scenario{
	{fault: prolonged("none")},
	{fault: prolonged("stopped-leaf", func(f *fault) { f.pause = scenarioLength }), culprit: leaf.podName(0)},
	{
		fault:   prolonged("stopped-leaf", named("flapping-leaf"), func(f *fault) { f.pause, f.pauses = 5500*time.Millisecond, 3 }),
		culprit: leaf.podName(0),
	},
	{fault: prolonged("starved-middle", scaleQuota(0.4)), culprit: middle.podName(0)},
	{fault: prolonged("overloaded-leaf", scaleQuota(0.6), allowForMember), culprit: leaf.String()},
	{fault: prolonged("busy-middle", scaleQuota(0.6)), culprit: middle.String()},
	{fault: prolonged("busy-frontends", scaleQuota(0.4)), culprit: frontend.String()},
	{fault: prolonged("cold-cache", scaleQuota(0.5)), culprit: database.String()},
	{fault: prolonged("cold-cache", named("cold-cache-unguarded"), scaleQuota(0.5)), culprit: leaf.String(), unguarded: true},
	{fault: prolonged("database-pause", func(f *fault) { f.pauses = 6 }), culprit: database.String()},
	{
		fault:   prolonged("database-pause", named("database-hang"), func(f *fault) { f.pause, f.pauses = scenarioLength, 1 }),
		culprit: database.String(),
	},
	{
		fault:   prolonged("database-pause", named("clients-hang-up"), func(f *fault) { f.pause, f.pauses = scenarioLength, 1 }),
		culprit: database.String(), hangsUp: true,
	},
	{fault: prolonged("none", named("provider-429")), culprit: providerName, throttles: true},
	{fault: prolonged("overloaded-leaf", named("new-job"), allowForMember, atUsualLoad), culprit: jobName, job: newJob},
	{fault: prolonged("overloaded-leaf", named("running-job"), allowForMember, atUsualLoad), culprit: jobName, job: runningJob},
}

// prolonged returns one of the faults with the length of a scenario, and with further changes.
func prolonged(name string, changes ...func(*fault)) fault {
	f := faults[slices.IndexFunc(faults, func(f fault) bool { return f.name == name })]
	f.length = scenarioLength
	for _, change := range changes {
		change(&f)
	}
	return f
}

func named(name string) func(*fault) { return func(f *fault) { f.name = name } }
func atUsualLoad(f *fault)           { f.load = 1 }

func scaleQuota(factor float64) func(*fault) { return func(f *fault) { f.quota *= factor } }

// allowForMember adds what quotaFor leaves out for the leaves, which are members only in scenarios.
func allowForMember(f *fault) { f.quota += memberAllowance }
