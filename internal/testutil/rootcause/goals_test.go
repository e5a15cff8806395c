package rootcause

import (
	"slices"
	"testing"
)

var (
	serviceFaults = []kind{down, hangs, slow, overloaded, failing, throttled}
	simpleFaults  = slices.Concat(serviceFaults, []kind{flood, badPod})
	complexFaults = []kind{twoFaults, optional, decoy, join, cycle, crashLoop, hangUp}
)

// maxAccusing is the percentage of the worlds in which a view may accuse something healthy.
var maxAccusing = map[view]float64{
	inAlerts: 0, inLog: 100 * 3.0 / 96, inStatus: 100 * 3.0 / 96,
	inErrors: 5, inRecords: 10, inMurmurctl: 10, inConsole: 10, inMetrics: 10, inSpans: 10, inExplain: 15, inRoots: 15,
}

const (
	// maxFailing is the percentage of the members that may fail each check after a simple fault.
	maxFailing = 100 * 12.0 / 257

	// maxFailingByKind applies to the other kinds of fault.
	maxFailingByKind = 15
)

// checkGoals checks the goals for the kinds that have run.
func checkGoals(t *testing.T, all scores) {
	simple := all.of(simpleFaults...)
	t.Run("views accuse nothing healthy", func(t *testing.T) {
		for _, v := range views {
			checkAccusing(t, simple, v, sampled(maxAccusing[v], len(simple)))
		}
	})
	t.Run("views name the culprit", func(t *testing.T) {
		worlds := all.of(serviceFaults...)
		for _, v := range []view{inLog, inStatus, inExplain} {
			checkNaming(t, worlds, v, sampled(5, len(worlds)))
		}
		checkNaming(t, worlds, inErrors, sampled(15, len(worlds)))
	})
	t.Run("the log names a bad pod", func(t *testing.T) {
		worlds := all.of(badPod)
		checkNaming(t, worlds, inLog, sampled(0, len(worlds)))
	})
	t.Run("members know the root cause", func(t *testing.T) {
		worlds := simple.clusters()
		checkMembers(t, worlds, sampled(maxFailing, len(worlds)))
	})
	t.Run("a replica that is cut off is the suspect", func(t *testing.T) {
		worlds := all.of(cut).clusters()
		checkMembers(t, worlds, sampled(maxFailingByKind, len(worlds)))
		connected := filter(worlds, func(x *score) bool { return !x.isolated })
		silent := connected.worlds(func(x *score) bool { return !x.confessed })
		sampled(maxFailingByKind, len(connected)).check(t, "worlds in which its own log does not say so", silent)
		checkAccusing(t, connected, inAlerts, sampled(10, len(connected)))
	})
	for _, k := range complexFaults {
		t.Run("members know the root causes of the kind "+string(k), func(t *testing.T) {
			worlds := all.of(k).clusters()
			checkMembers(t, worlds, sampled(maxFailingByKind, len(worlds)))
		})
	}
	t.Run("complex faults lead to few accusations", func(t *testing.T) {
		worlds := all.of(complexFaults...)
		for _, v := range []view{inLog, inStatus, inAlerts} {
			checkAccusing(t, worlds, v, sampled(10, len(worlds)))
		}
	})
	t.Run("a rolling restart names no service", func(t *testing.T) {
		worlds := all.of(rolling).clusters()
		checkMembers(t, worlds, sampled(maxFailing, len(worlds)))
	})
	t.Run("bursts are no incident", func(t *testing.T) {
		for _, v := range views {
			checkAccusing(t, all.of(none), v, exactly(0))
		}
		checkMembers(t, all.of(none), exactly(0))
	})
}

func checkNaming(t *testing.T, all scores, v view, g goal) {
	t.Helper()
	if g.check(t, "worlds in which the view "+string(v)+" does not name the culprit", all.naming(v).rest()) {
		return
	}
	for _, x := range filter(all, func(x *score) bool { return !x.marks[v].names }) {
		t.Logf("  %s", x.name)
	}
}

func checkAccusing(t *testing.T, all scores, v view, g goal) {
	t.Helper()
	if g.check(t, "worlds in which the view "+string(v)+" accuses something healthy", all.accusing(v)) {
		return
	}
	for _, x := range filter(all, func(x *score) bool { return x.marks[v].accuses }) {
		t.Logf("  %s: %s", x.name, x.marks[v].example)
	}
}

func checkMembers(t *testing.T, all scores, g goal) {
	t.Helper()
	for _, c := range checks {
		if g.check(t, "members that fail the check \""+string(c)+"\"", all.passing(c).rest()) {
			continue
		}
		for _, x := range filter(all, func(x *score) bool { return x.members[c].count < x.members[c].of }) {
			t.Logf("  %s: %v", x.name, x.members[c].rest())
		}
	}
}
