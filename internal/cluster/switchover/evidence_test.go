package switchover

import (
	"testing"
	"time"
)

func TestWhatAMemberReportsOfItsCalls(t *testing.T) {
	of := func(r *rig) Report { return r.report(r.now) }
	hanging := func(r *rig) { r.Hanging(r.now, 5) }
	unusable := func(r *rig) { r.Unusable(r.now, r.now) }
	rareFailures := func(n int) *rig {
		return running().sees(View{Frozen: true}).calls(every(20*sec, failing)).run(time.Duration(n) * 20 * sec)
	}
	checkRules(t, []rule{
		{"no calls", of(running()), Report{}},
		{"a success", of(running().once(succeeding).after(sec)), Report{Succeeded: true, SuccessAge: sec}},
		{"a failure", of(running().once(failing).after(sec)), Report{Failures: 2, Calls: 1, FailureAge: sec}},
		{"a timeout weighs more", of(running().once(timingOut)), Report{Failures: 3, Calls: 1}},
		{"a retry is no further call", of(running().once(failing).once(retrying)), Report{Failures: 4, Calls: 1}},
		{"a retry may be the first failure here", of(running().once(retrying)), Report{Failures: 2, Calls: 1}},
		{"hanging calls are counted once", of(running().once(hanging).once(hanging)), Report{Failures: 6, Calls: 5}},
		{"proof weighs as much as an outage", of(running().once(unusable)), Report{Failures: 6, Calls: 1}},
		{"a success ends the streak", of(running().once(failing).once(succeeding)), Report{Succeeded: true}},
		{"a streak expires", of(running().once(failing).after(streakExpiry)), Report{}},
		{"the last of eight rare failures does not", of(rareFailures(8)).Calls, 1},
		{"the last of seven does", of(rareFailures(7)).Calls, 0},
		{"a switch discards the evidence", of(running().once(succeeding).once(failing).learns(choiceOf(1, "b"))), Report{}},
		{"evidence about a substitute is withheld", of(running().learns(choiceOf(1, "z")).once(failing)), Report{}},
		{"an override is reported", of(running().sees(View{Frozen: true}).tick()), Report{Pinned: true}},
	})
}

func TestChronicFailure(t *testing.T) {
	streaks := func(r *rig, calls ...int) *rig {
		for _, n := range calls {
			r.after(streakExpiry)
			for range n {
				failing(r)
			}
		}
		return r
	}
	chronic := func(r *rig) bool { return r.evidence.chronic() }
	peerSucceededAgo := func(age time.Duration) bool {
		r := streaks(running(live("p")), 3, 3, 1).peerReports("p", Report{Succeeded: true, SuccessAge: age})
		return chronic(streaks(r.run(2*sec), 1))
	}
	checkRules(t, []rule{
		{"eight failed calls over several streaks are one", chronic(streaks(running(), 3, 3, 2)), true},
		{"two short outages are none", chronic(streaks(running(), 100, 100)), false},
		{"a success starts the count again", chronic(streaks(streaks(running(), 3, 3, 1).once(succeeding), 1)), false},
		{"so does a peer's success", peerSucceededAgo(20 * sec), false},
		{"one from before the failures does not", peerSucceededAgo(40 * sec), true},
		{"a failed check does not revive one", chronic(streaks(running(withChecks), 3, 3, 3).after(streakExpiry).checked(0, Failing)), false},
	})
}

func TestStartOfAStreak(t *testing.T) {
	age := func(r *rig) time.Duration { return r.now - r.evidence.streak.first }
	slowTimeout := func(r *rig) { r.Suspected(r.now, r.now-5*sec, false) }
	unusable := func(r *rig) { r.Unusable(r.now, r.now-5*sec) }
	weak := func(r *rig) bool { return r.evidence.streak.weak }
	checkRules(t, []rule{
		{"a doubtful timeout counts from its start", age(running().once(slowTimeout)), 5 * sec},
		{"it does not count from before a success", age(running().once(succeeding).after(sec).once(slowTimeout)), sec},
		{"it does not move the start of a streak", age(running().once(failing).after(sec).once(slowTimeout)), sec},
		{"proof does", age(running().once(failing).after(sec).once(unusable)), 5 * sec},
		{"doubtful timeouts are weak evidence", weak(running().once(suspected).once(suspected)), true},
		{"an earlier failure makes them strong", weak(running().once(failing).once(suspected)), false},
		{"so does a later one", weak(running().once(suspected).once(failing)), false},
	})
}

func TestFailuresThatChanceDoesNotExplain(t *testing.T) {
	// after returns a member whose calls have repeated a pattern of successes (+) and failures (-).
	after := func(times int, pattern string) *rig {
		r := running()
		for range times {
			for _, outcome := range pattern {
				r.once(map[rune]func(*rig){'+': succeeding, '-': failing}[outcome])
			}
		}
		return r
	}
	needed := func(r *rig, members int) uint64 { return r.evidence.significant(members) / failureWeight }
	recovered := after(500, "-+")
	for range 500 {
		succeeding(recovered)
	}
	checkRules(t, []rule{
		{"three are needed without errors", needed(after(100, "+"), 1), 3},
		{"several members need no more", needed(after(100, "+"), 5), 3},
		{"thirteen are needed if half of all calls fail", needed(after(500, "-+"), 1), 13},
		{"each further member then raises the number", needed(after(500, "-+"), 2), 33},
		{"new errors are noticed soon", needed(after(6, "-+"), 1), 7},
		{"an error rate is forgotten", needed(recovered, 1), 3},
	})
}

func TestSummaryOfAPoll(t *testing.T) {
	// This member's first failure was 10 s ago.
	of := func(reports ...Report) findings {
		r := running().once(failing).after(10 * sec)
		p := new(poll)
		for _, report := range reports {
			p.replies = append(p.replies, reply{report, "p", r.now})
		}
		return r.findings(r.now, p)
	}
	success := func(age time.Duration, failures uint64) Report {
		return Report{Succeeded: true, SuccessAge: age, Failures: failures}
	}
	persistent := failureAt("a")
	persistent.Persistent, persistent.Failures = true, 6
	legacy := Check{Endpoint: hash("a")}
	checkRules(t, []rule{
		{"the weights add up", of(witness, witness, idle).weight, 40},
		{"so do the calls", of(witness, witness, idle).calls, 20},
		{"an idle member is no witness", of(witness, idle).witnesses, 1},
		{"a success refutes an outage for 5 s", of(success(freshSuccess-ms, 0)).succeeds, true},
		{"it does not for longer", of(success(freshSuccess, 0)).succeeds, false},
		{"after a failure it does so for the grace period", of(success(sec-ms, 2)).succeeds, true},
		{"it then does not", of(success(sec, 2)).succeeds, false},
		{"a member that has failed since has not worked", of(success(0, 2)).worked, false},
		{"failed checks add up", of(idle.with(persistent), idle.with(failureAt("a"))).failedChecks, 7},
		{"a failure without a count is one", of(idle.with(legacy)).failedChecks, 1},
		{"checks of other entries do not count", of(idle.with(failureAt("b"))).failedChecks, 0},
		{"one persistent check makes the entry ineligible", of(idle.with(persistent), idle.with(failureAt("a"))).ineligible, true},
		{"a pass outweighs it", of(idle.with(persistent), idle.with(passAt("a"))).ineligible, false},
		{"a pass without failures shows that it is reachable", of(idle.with(passAt("a")), witness.with(passAt("a"))).reachable, true},
		{"that of a witness does not", of(witness.with(passAt("a"))).reachable, false},
	})
}

func TestWhichRepliesCount(t *testing.T) {
	polling := func(r *rig) *rig { return r.calls(failing).run(sec + Tick) }
	counted := func(from string, c Choice) int {
		return len(polling(running(live("p", "q")).learns(choiceOf(2, "b"))).receives(Message{Kind: Reply, From: from, Choice: c}).poll.replies)
	}
	heardAgo := func(d time.Duration) []string {
		r := running(live("p"), lost("q", "s"))
		return polling(r.receives(Message{Kind: Announce, From: "q", Choice: r.choice}).after(d - sec)).recipients(Poll)
	}
	inFlight := running(live("p")).peerReports("p", Report{Succeeded: true, SuccessAge: sec - lateSuccess}).calls(failing)
	checkRules(t, []rule{
		{"one about the same Choice does", counted("p", choiceOf(2, "b")), 1},
		{"one about an earlier epoch does not", counted("p", choiceOf(1, "b")), 0},
		{"nor does one about another entry", counted("p", choiceOf(2, "a")), 0},
		{"nor does one from a member that was not asked", counted("z", choiceOf(2, "b")), 0},
		{"a lost peer is asked if it has just sent a message", heardAgo(recentMessage - Tick), "[p q]"},
		{"it is not asked later", heardAgo(recentMessage), "[p]"},
		{"a success that may have been in flight refutes nothing", inFlight.run(1200 * ms).state(), "a unconfirmed"},
	})
}
