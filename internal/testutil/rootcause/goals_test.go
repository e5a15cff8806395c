package rootcause

import (
	"slices"
	"testing"
)

var (
	serviceFaults = []kind{down, hangs, slow, overloaded, failing, throttled}
	simpleFaults  = slices.Concat(serviceFaults, []kind{flood, badPod})
	complexFaults = []kind{twoFaults, optional, decoy, join, cycle}
)

// maxAccusing is the percentage of the worlds in which a view may accuse something healthy.
var maxAccusing = map[view]float64{
	inAlerts: 0, inLog: 100 * 3.0 / 96, inStatus: 100 * 3.0 / 96,
	inErrors: 5, inRecords: 10, inMurmurctl: 10, inConsole: 10, inMetrics: 10, inSpans: 10, inExplain: 15, inRoots: 15,
}

const (
	// minPassing is the percentage of the members that must pass each check after a simple fault.
	minPassing = 100 * 245.0 / 257

	// minPassingByKind applies to single kinds. It is lower, because the members of one world pass or fail
	// together, and each kind has few worlds.
	minPassingByKind = 85
)

// checkGoals checks the goals for the kinds that have run.
func checkGoals(t *testing.T, all scores) {
	t.Run("views accuse nothing healthy", func(t *testing.T) {
		for _, v := range views {
			accusesAtMost(t, all.of(simpleFaults...), v, maxAccusing[v])
		}
	})
	t.Run("views name the culprit", func(t *testing.T) {
		for _, v := range []view{inLog, inStatus, inExplain} {
			namesAtLeast(t, all.of(serviceFaults...), v, 95)
		}
		namesAtLeast(t, all.of(serviceFaults...), inErrors, 85)
	})
	t.Run("the log names a bad pod", func(t *testing.T) {
		namesAtLeast(t, all.of(badPod), inLog, 100)
	})
	t.Run("members know the root cause", func(t *testing.T) {
		membersPass(t, all.of(simpleFaults...), minPassing)
	})
	t.Run("a replica that is cut off is the suspect", func(t *testing.T) {
		membersPass(t, all.of(cut), minPassingByKind)
		connected := filter(all.of(cut), func(x *score) bool { return x.clustered && !x.isolated })
		atLeast(t, "worlds in which its own log says so", connected.worlds(func(x *score) bool { return x.confessed }), minPassingByKind)
		accusesAtMost(t, connected, inAlerts, 0)
	})
	for _, k := range complexFaults {
		t.Run("members know the root causes of the kind "+string(k), func(t *testing.T) {
			membersPass(t, all.of(k), minPassingByKind)
		})
	}
	t.Run("complex faults lead to few accusations", func(t *testing.T) {
		for _, v := range []view{inLog, inStatus, inAlerts} {
			accusesAtMost(t, all.of(complexFaults...), v, 10)
		}
	})
	t.Run("bursts are no incident", func(t *testing.T) {
		for _, v := range views {
			accusesAtMost(t, all.of(none), v, 0)
		}
		membersPass(t, all.of(none), 100)
	})
}

// atLeast reports whether a share meets its goal, as one without cases does.
func atLeast(t *testing.T, what string, got share, percent float64) bool {
	t.Helper()
	if got.of == 0 || got.percent() >= percent {
		return true
	}
	t.Errorf("%s: %v, want at least %.1f %%", what, got, percent)
	return false
}

func namesAtLeast(t *testing.T, all scores, v view, percent float64) {
	t.Helper()
	if atLeast(t, "worlds in which the view "+string(v)+" names the culprit", all.naming(v), percent) {
		return
	}
	for _, x := range filter(all, func(x *score) bool { return !x.marks[v].names }) {
		t.Logf("  not in %s", x.name)
	}
}

func accusesAtMost(t *testing.T, all scores, v view, percent float64) {
	t.Helper()
	got := all.accusing(v)
	if got.of == 0 || got.percent() <= percent {
		return
	}
	t.Errorf("worlds in which the view %s accuses something healthy: %v, want at most %.1f %%", v, got, percent)
	for _, x := range filter(all, func(x *score) bool { return x.marks[v].accuses }) {
		t.Logf("  %s: %s", x.name, x.marks[v].example)
	}
}

func membersPass(t *testing.T, all scores, percent float64) {
	t.Helper()
	for _, c := range checks {
		if atLeast(t, "members that pass the check \""+string(c)+"\"", all.passing(c), percent) {
			continue
		}
		for _, x := range filter(all, func(x *score) bool { return x.members[c].count < x.members[c].of }) {
			t.Logf("  %s: %v", x.name, x.members[c])
		}
	}
}
