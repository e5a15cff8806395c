package switchover

import (
	"slices"
	"testing"
	"time"
)

func TestFailedChecksThatOutweighCalls(t *testing.T) {
	needed := func(r *rig) (n int) {
		for ; !r.keepsFailingCheck() && n < 100; n++ {
			r.after(sec).checked(0, Failing)
		}
		return n
	}
	after := func(failures int) *rig {
		return running(withChecks).checked(0, slices.Repeat([]Health{Failing}, failures)...).checked(0, Passing)
	}
	checkRules(t, []rule{
		{"six are needed", needed(after(0)), 6},
		{"twelve are needed after a short run of failures", needed(after(5)), 12},
		{"a long run does not raise the number", needed(after(6)), 6},
		{"a short run is forgotten after a minute", needed(after(5).after(flakyWindow - sec)), 6},
	})
}

func TestWhichResultsAreRecorded(t *testing.T) {
	recorded := func(r *rig) int { return len(r.report(r.now).Checks) }
	other := func(e Entry) *rig {
		r := running(withChecks)
		r.Checked(r.now, e, Passing)
		return r
	}
	shortened := running(withChecks).checked(1, Passing)
	shortened.SetEntries(listOf("a"))
	shortened.tick().SetEntries(listOf("a", "b"))
	rechecking := bystander(withChecks)
	rechecking.receives(Message{Kind: Recheck, Choice: rechecking.choice}).checked(0, Passing)
	checkRules(t, []rule{
		{"a checker's are", recorded(running(withChecks).checked(0, Passing).checked(1, Failing).tick()), 2},
		{"those of another member are not", recorded(bystander(withChecks).checked(0, Passing)), 0},
		{"one for another name is not", recorded(other(Entry{Name: "z", Address: "a.test:5432"})), 0},
		{"one for an earlier address is not", recorded(other(Entry{Name: "a", Address: "old.test"})), 0},
		{"a check that cannot run discards the last result", recorded(running(withChecks).checked(0, Passing, Untested)), 0},
		{"a check for standbys counts at a standby", recorded(running(withChecks, standbysOnly).checked(1, Failing)), 1},
		{"it counts if the active entry passes", recorded(running(withChecks, standbysOnly).checked(0, Passing)), 1},
		{"a failure there discards the pass", recorded(running(withChecks, standbysOnly).checked(0, Passing, Failing)), 0},
		{"so does a rejection", recorded(running(withChecks, standbysOnly).checked(0, Rejected)), 0},
		{"so does a missing page", recorded(running(withChecks, standbysOnly).checked(0, NotFound)), 0},
		{"results end with their entry", recorded(shortened), 0},
		{"they end with the group's check", recorded(running().checked(0, Passing).tick()), 0},
		{"they end with a recheck", recorded(rechecking.run(recheckFor + Tick)), 0},
	})
}

func TestCheckInterval(t *testing.T) {
	interval := func(r *rig) time.Duration {
		_, d := r.ToCheck(r.now, time.Minute)
		return d
	}
	receiving := func(kind Kind, r *rig) *rig { return r.receives(Message{Kind: kind, Choice: r.choice}) }
	polled := func(r *rig) *rig { return receiving(Poll, r.after(Tick)) }
	checker := func(settings ...setting) *rig { return running(append(settings, withChecks)...) }
	called := View{Called: true}
	checkRules(t, []rule{
		{"it is usually the configured one", interval(checker().checked(0, Passing).sees(called).tick()), time.Minute},
		{"so it is at the start", interval(newcomer(withChecks).tick()), time.Minute},
		{"a call that waits for the first result shortens it", interval(newcomer(withChecks).sees(called).tick()), Tick},
		{"a call that waits for peers does not", interval(newcomer(withChecks, live("p")).sees(called).tick()), time.Minute},
		{"the end of a common outage shortens it", interval(checker().checked(0, Failing).checked(1, Failing, Passing)), 250 * ms},
		{"so does a poll after the last check", interval(polled(checker().checked(0, Passing))), sec},
		{"so does a request for a recheck", interval(receiving(Recheck, checker().checked(0, Passing).after(Tick))), sec},
		{"so does this member's own poll", interval(checker().checked(0, Passing).calls(failing).run(2 * sec)), sec},
		{"a short grace period shortens it further", interval(polled(checker(grace(300*ms)).checked(0, Passing))), 300 * ms},
		{"a check after the poll restores it", interval(polled(checker()).checked(0, Passing)), time.Minute},
		{"a poll needs no third failure", interval(polled(checker().checked(0, Failing, Failing))), time.Minute},
		{"it needs no check that has never had a result", interval(polled(checker())), time.Minute},
		{"it needs no new check of a standby", interval(polled(checker().checked(1, Passing))), time.Minute},
		{"unless that has passed before the failures", interval(polled(checker().checked(1, Passing).after(Tick).once(failing))), sec},
	})
}

func TestWhatAMemberReportsOfItsChecks(t *testing.T) {
	of := func(r *rig, entry int) Check {
		report := r.report(r.now)
		if c := r.checkOf(&report, entry); c != nil {
			return *c
		}
		return Check{}
	}
	checker := func(results ...Health) *rig { return running(withChecks, threeEntries).checksGive(results...) }
	frozen := func(results ...Health) *rig { return checker(results...).sees(View{Frozen: true}) }
	stalePass := func() *rig { return checker().checked(1, Passing).after(Tick).once(failing) }
	atB := func() *rig { return checker(Passing, Passing, Passing).learns(choiceOf(1, "b")).tick() }
	checkRules(t, []rule{
		{"a pass has a duration", of(checker(Passing).run(3*sec), 0).PassingFor, 2 * sec},
		{"failures are counted", of(checker(Passing, Failing).run(3*sec), 1).Failures, 3},
		{"a pass resets the count", of(checker().checked(1, Failing, Passing, Failing), 1).Failures, 1},
		{"six are persistent", of(checker(Passing, Failing).run(6*sec), 1).Persistent, true},
		{"five are not", of(checker(Passing, Failing).run(5*sec), 1).Persistent, false},
		{"a success between failures is noted", of(frozen(Failing).calls(succeeding).run(2*sec), 0).Served, true},
		{"one that may have been in flight is not", of(frozen().checked(0, Failing).after(lateSuccess).once(succeeding).checked(0, Failing), 0).Served, false},
		{"it says nothing about a standby", of(frozen(Passing, Failing).calls(succeeding).run(3*sec), 1).Served, false},
		{"an earlier entry is preferred", of(atB(), 0).Preferred, true},
		{"the active entry is not", of(atB(), 1).Preferred, false},
		{"a pass from before the failures is left out", of(stalePass(), 1).Passing, false},
		{"so is a newer pass of a lower entry", of(stalePass().checked(2, Passing), 2).Passing, false},
		{"a failure of a lower entry is not", of(stalePass().checked(2, Failing), 2).Failures, 1},
		{"nor is a pass of the active entry", of(atB().once(failing), 1).Passing, true},
		{"nor is a pass of the entry on trial", of(checker().learns(failoverOf("a", "b")).checked(0, Passing).after(Tick).once(failing), 0).Passing, true},
		{"a pass counts again when the failures expire", of(stalePass().after(streakExpiry), 1).Passing, true},
	})
}

func TestEffectOfACheckOnTheFailures(t *testing.T) {
	weight := func(r *rig) uint64 { return r.report(r.now).Failures }
	deposing := func() *rig { return running(withChecks, oneWay).learns(failoverOf("a", "b")).once(succeeding) }
	checkRules(t, []rule{
		{"a failed check weighs as much as a failed call", weight(running(withChecks).checked(0, Failing)), failureWeight},
		{"that of a standby weighs nothing", weight(running(withChecks).checked(1, Failing)), 0},
		{"a pass ends a streak of failed checks", weight(running(withChecks).checked(1, Passing).checked(0, Failing, Passing)), 0},
		{"it does not end one of failed calls", weight(running(withChecks).once(failing).checked(0, Passing)), failureWeight},
		{"a deposed entry stays so if it passes", deposing().checked(0, Passing).status().Deposed, "[a]"},
		{"it rejoins as a standby", deposing().checked(0, Standby).status().Deposed, "[]"},
		{"that revises the Choice", deposing().checked(0, Standby).choice.Revision, deposing().choice.Revision + 1},
		{"another standby revises nothing", running(withChecks, oneWay).checked(1, Standby).choice.Revision, 1},
	})
}

func TestEndOfAnOutageOfAllEntries(t *testing.T) {
	outage := func(settings ...setting) *rig {
		return running(append(settings, withChecks)...).checksGive(Failing, Failing).calls(failing).run(10 * sec)
	}
	standbyFirst := func(settings ...setting) *rig { return outage(settings...).checksGive(Failing, Passing) }
	seldomChecked := func() *rig { return outage(grace(4*sec)).checksGive().checked(1, Passing) }
	checkRules(t, []rule{
		{"it is no reason for a switch", outage().state(), "a no_standby"},
		{"the active entry gets a new grace period", standbyFirst(grace(3 * sec)).timeToSwitch(), 3 * sec},
		{"its check must begin in the second half of that", seldomChecked().run(4*sec).checked(0, Failing).run(sec).state(), "a no_standby"},
		{"the next check does", seldomChecked().run(2*sec).checked(0, Failing).run(2*sec).checked(0, Failing).run(sec).state(), "b"},
		{"a pass of the standby does not end the wait", seldomChecked().run(3*sec).checked(0, Failing).run(2*sec).checked(1, Passing).run(sec).state(), "a no_standby"},
		{"an active entry that has become a standby gets none", outage(grace(3*sec)).checked(1, Passing).checksGive(Standby, Passing).timeToSwitch(), "0s"},
		{"one without a check gets 5 s", standbyFirst(standbysOnly).timeToSwitch(), 5 * sec},
		{"a standby that responds shows that the outage is not common", outage(grace(3*sec)).checksGive(Failing, Standby).run(5*sec).checksGive(Failing, Passing).timeToSwitch(), "0s"},
		{"a recovery of the active entry discards the failed calls", outage().calls(nil).checked(0, Passing).evidence.streak.weight, 0},
	})
}

func TestCheckThatFailsEverywhere(t *testing.T) {
	checker := func(a, b Health, settings ...setting) *rig {
		return running(append(settings, withChecks)...).checksGive(a, b)
	}
	thenCallsFail := func(r *rig) string { return r.calls(failing).activeWithin(10 * sec) }
	refuted := func(settings ...setting) *rig {
		return checker(Failing, Failing, settings...).calls(succeeding).run(10 * sec)
	}
	successAfter := func(d time.Duration) *rig { return checker(Failing, Failing).run(d).once(succeeding) }
	excusing := failureAt("b")
	excusing.Served = true
	withPeer := func(b Health, peer Check) *rig {
		return checker(Failing, b, live("p")).peerReports("p", witness.with(failureAt("a"), peer))
	}
	checkRules(t, []rule{
		{"it does not demote an entry that serves calls", refuted().state(), "a"},
		{"after these calls it does not prevent a failover", thenCallsFail(refuted()), "b"},
		{"it does in a one-way group", thenCallsFail(refuted(oneWay)), "a"},
		{"a success in its first second shows nothing", thenCallsFail(successAfter(refutedAfter)), "a"},
		{"a later one does", thenCallsFail(successAfter(refutedAfter + Tick)), "b"},
		{"so does a peer's", thenCallsFail(checker(Failing, Failing, live("p")).peerReports("p", served).run(10*sec).peerReports("p", witness.with(excusing))), "b"},
		{"a pass restores the trust in it", thenCallsFail(refuted().calls(nil).checked(0, Passing)), "a"},
		{"its failures then count from the start", refuted().checksGive(Failing, Passing).timeToSwitch(), 5 * sec},
		{"a rejected check causes no failover", checker(Rejected, Rejected).timeToSwitch(), never},
		{"nor does it prevent one", thenCallsFail(checker(Rejected, Rejected)), "b"},
		{"it may be rejected by the standby alone", thenCallsFail(checker(Failing, Rejected)), "b"},
		{"the active entry may be untested", thenCallsFail(checker(Untested, Rejected)), "b"},
		{"it must not pass", thenCallsFail(checker(Passing, Rejected)), "a"},
		{"a page that all entries lack is a broken check", thenCallsFail(checker(NotFound, NotFound)), "b"},
		{"it stays one when the active entry goes down", thenCallsFail(checker(NotFound, NotFound).run(2*sec).checksGive(Failing, NotFound)), "b"},
		{"a page that only the standby lacks is not", thenCallsFail(checker(Failing, NotFound)), "a"},
		{"two failures beside a pass are conclusive", thenCallsFail(checker(Failing, Rejected).checked(1, Rejected, Rejected).checked(0, Passing)), "a"},
		{"one is not", thenCallsFail(checker(Failing, Rejected).checked(1, Rejected).checked(0, Passing)), "b"},
		{"having been a standby is conclusive", thenCallsFail(checker(Failing, Rejected).checked(1, Standby)), "a"},
		{"a pass ends that", thenCallsFail(checker(Failing, Rejected).checked(1, Standby, Passing)), "b"},
		{"most checkers must find the check broken", thenCallsFail(withPeer(Rejected, excusing)), "b"},
		{"half of them are too few", thenCallsFail(withPeer(Rejected, failureAt("b"))), "a"},
	})
}

func TestWarningAboutACheck(t *testing.T) {
	left := func(h Health, settings ...setting) *rig {
		return running(append(settings, withChecks)...).checksGive(h, Passing).calls(succeeding)
	}
	checkRules(t, []rule{
		{"an entry that served calls is named", left(Failing).switched().TakeWarnings(), []Warning{{LeftByCheck, "a"}}},
		{"one whose calls failed is not", left(Failing).calls(failing).switched().TakeWarnings(), "[]"},
		{"nor is a standby", left(Standby).switched().TakeWarnings(), "[]"},
		{"an entry of a one-way group is named", left(Failing, oneWay).switched().TakeWarnings(), []Warning{{LeftByCheck, "a"}}},
		{"an entry that is skipped at the start is named", newcomer(withChecks).checksGive(Failing, Passing).switched().TakeWarnings(), []Warning{{LeftByCheck, "a"}}},
		{"a warning is returned once", left(Failing).switched().once(func(r *rig) { r.TakeWarnings() }).TakeWarnings(), "[]"},
	})
}
