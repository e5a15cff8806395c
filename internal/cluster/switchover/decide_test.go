package switchover

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestTimeUntilAStandaloneMemberFailsOver(t *testing.T) {
	checked := func(a, b Health, settings ...setting) *rig {
		return running(append(settings, withChecks)...).checksGive(a, b)
	}
	healthy := func(settings ...setting) *rig { return checked(Passing, Passing, settings...).run(2 * sec) }
	burst := func(r *rig) { r.once(failing).once(failing).once(failing) }
	unusable := func(r *rig) { r.Unusable(r.now, r.now-sec) }
	checkRules(t, []rule{
		{"an idle endpoint stays", running().timeToSwitch(), never},
		{"a working endpoint stays", running().calls(succeeding).timeToSwitch(), never},
		{"failures must last for the grace period", running().calls(failing).timeToSwitch(), sec},
		{"a longer grace period delays the switch", running(grace(3 * sec)).calls(failing).timeToSwitch(), 3 * sec},
		{"three attempts must fail", running().calls(every(2*sec, failing)).timeToSwitch(), 4 * sec},
		{"two timeouts are enough", running().calls(every(2*sec, timingOut)).timeToSwitch(), 2 * sec},
		{"open breakers need no further failure", running().sees(View{Down: true}).once(failing).timeToSwitch(), sec},
		{"one burst of failures is no outage", running().once(burst).timeToSwitch(), never},
		{"failures must span half of the grace period", running().once(burst).run(500 * ms).once(failing).timeToSwitch(), 500 * ms},
		{"proof needs no further failure", running().once(unusable).timeToSwitch(), "0s"},
		{"eight rare calls must fail", running().calls(every(20*sec, failing)).timeToSwitch(), 141 * sec},
		{"doubtful timeouts must last for 5 s", running().calls(suspected).timeToSwitch(), 5 * sec},
		{"a failing check confirms them", checked(Failing, Passing).calls(suspected).timeToSwitch(), sec},
		{"a passing check extends the grace period to 5 s", healthy().calls(failing).timeToSwitch(), 5 * sec},
		{"it also requires eight calls", healthy().calls(every(sec, failing)).timeToSwitch(), 7 * sec},
		{"the retries of one call do not outweigh it", healthy().calls(retrying).timeToSwitch(), never},
		{"three failed checks need no call", checked(Failing, Passing).timeToSwitch(), 2 * sec},
		{"open breakers do not replace them", checked(Failing, Passing).sees(View{Down: true}).timeToSwitch(), 2 * sec},
		{"six failed checks outweigh successful calls", checked(Failing, Passing).calls(succeeding).timeToSwitch(), 5 * sec},
		{"they must span the grace period", checked(Failing, Passing, grace(8*sec)).calls(succeeding).timeToSwitch(), 8 * sec},
		{"a check for standbys says nothing about the active entry", checked(Failing, Passing, standbysOnly).timeToSwitch(), never},
		{"unless it reports a standby", checked(Standby, Passing, standbysOnly).timeToSwitch(), 2 * sec},
	})
}

func TestFailuresBeforeTheCheckRecoveredDoNotCount(t *testing.T) {
	recovered := running(withChecks, grace(10*sec)).checksGive(Failing, Passing).calls(failing).run(8*sec).checksGive(Passing, Passing)
	checkRules(t, []rule{{"calls must fail for another 5 s", recovered.timeToSwitch(), 5 * sec}})
}

func TestWhatPeersMustConfirm(t *testing.T) {
	with := func(report Report, settings ...setting) *rig {
		return running(append(settings, live("p"))...).peerReports("p", report).calls(failing)
	}
	lastSuccess := func(age time.Duration) Report { return Report{Succeeded: true, SuccessAge: age} }
	pinned := witness
	pinned.Pinned = true
	checkRules(t, []rule{
		{"a second witness confirms the outage", with(witness).timeToSwitch(), 1100 * ms},
		{"an idle peer blocks the switch at first", with(idle).run(2 * sec).state(), "a unconfirmed"},
		{"it does so for 5 s", with(idle).timeToSwitch(), 5300 * ms},
		{"so does a silent peer", running(live("p")).calls(failing).timeToSwitch(), 5300 * ms},
		{"a peer with a recent success blocks it for good", with(lastSuccess(29 * sec)).run(20 * sec).state(), "a unconfirmed"},
		{"a peer is idle 30 s after its success", with(lastSuccess(30 * sec)).activeWithin(20 * sec), "b"},
		{"a peer that succeeds blames this member's path", with(served).run(2 * sec).state(), "a own_path"},
		{"it outweighs a second witness", running(live("p", "q")).peerReports("p", served).peerReports("q", witness).calls(failing).run(2 * sec).state(), "a own_path"},
		{"two failures are not reported as a broken path", with(served).calls(every(sec, failing)).run(2 * sec).state(), "a"},
		{"three are", with(served).once(failing).calls(every(sec, failing)).run(2 * sec).state(), "a own_path"},
		{"a peer with both outcomes shows a fault of the server", with(Report{Succeeded: true, Failures: 2}).run(2 * sec).state(), "a"},
		{"a peer's passing check blames this member's path", with(idle.with(passAt("a"))).run(10 * sec).state(), "a own_path"},
		{"a peer's override forbids the switch", with(pinned).timeToSwitch(), never},
		{"half of the fleet is no majority", with(witness, fleetSize(4)).run(2 * sec).state(), "a no_majority"},
		{"two of three are", with(witness, fleetSize(3)).run(2 * sec).state(), "b"},
		{"a success clears the reason", with(served).run(2 * sec).once(succeeding).state(), "a"},
		{"so does the expiry of the failures", with(idle).run(2*sec).calls(nil).peerReports("p", served).run(20 * sec).state(), "a"},
	})
}

func TestHowOftenAMemberPolls(t *testing.T) {
	suspecting := func(settings ...setting) *rig { return running(append(settings, live("p"))...).calls(failing).run(sec) }
	polledByPeer := func(r *rig) *rig { return r.receives(Message{Kind: Poll, Choice: r.choice}) }
	checkRules(t, []rule{
		{"a working member never polls", running(live("p")).calls(succeeding).ticksThatSend(Poll, 10*sec), 0},
		{"nor does it poll within the grace period", running(live("p")).calls(failing).ticksThatSend(Poll, sec), 0},
		{"a silent peer is asked in three ticks", suspecting().ticksThatSend(Poll, 800*ms), 3},
		{"polls are half a second apart", suspecting().peerReports("p", idle).ticksThatSend(Poll, 1800*ms), 3},
		{"a peer's success delays the next one by 2 s", suspecting().peerReports("p", served).ticksThatSend(Poll, 4200*ms), 2},
		{"a refuted member needs a new failure", suspecting().calls(nil).peerReports("p", served).ticksThatSend(Poll, 10*sec), 1},
		{"a peer's poll delays this member's", polledByPeer(suspecting()).ticksThatSend(Poll, pollTimeout), 0},
		{"an override suspends the polls", suspecting().sees(View{Frozen: true}).ticksThatSend(Poll, 10*sec), 0},
	})
}

func TestWhoHasDecidedAFailover(t *testing.T) {
	type authority struct {
		by          inspect.Source
		backers     uint64
		unconfirmed bool
	}
	of := func(r *rig) authority {
		c := r.switched().choice
		return authority{c.By, c.Backers, c.Unconfirmed}
	}
	with := func(report Report, settings ...setting) *rig {
		return running(append(settings, live("p"))...).peerReports("p", report)
	}
	alone, both := authority{inspect.SourceLocal, 1, true}, authority{inspect.SourceCluster, 2, false}
	checkRules(t, []rule{
		{"a standalone member", of(running().calls(failing)), alone},
		{"a standalone member with a failing check", of(running(withChecks).checksGive(Failing, Passing).calls(succeeding)), alone},
		{"two witnesses", of(with(witness).calls(failing)), both},
		{"the only witness", of(with(idle).calls(failing)), alone},
		{"the only witness, whose check shows that its path works", of(with(idle.with(passAt("a")), withChecks).checksGive(Passing, Passing).calls(failing)), both},
		{"a check that fails although calls succeed", of(with(idle, withChecks).checksGive(Failing, Passing).calls(succeeding)), both},
	})
}

func TestWhenAMemberThatIsNoCheckerRunsTheChecks(t *testing.T) {
	failingWith := func(report Report, settings ...setting) *rig {
		return bystander(settings...).peerReports("p", report).calls(failing)
	}
	reachable := idle.with(passAt("a"), passAt("b"))
	recentSuccess := Report{Succeeded: true, SuccessAge: 20 * sec}.with(passAt("a"))
	asked := func() *rig {
		r := bystander(withChecks)
		return r.receives(Message{Kind: Recheck, Choice: r.choice})
	}
	checkRules(t, []rule{
		{"it usually does not", bystander(withChecks).runsChecks(), false},
		{"it does if no checker replies", failingWith(idle, withChecks).run(2 * sec).runsChecks(), true},
		{"it does not if a checker confirms the failure", failingWith(idle.with(failureAt("a")), withChecks).run(2 * sec).runsChecks(), false},
		{"it does not if a peer succeeds", failingWith(served, withChecks).run(2 * sec).runsChecks(), false},
		{"it does if many calls fail against a passing check", failingWith(reachable, withChecks).run(2 * sec).runsChecks(), true},
		{"it does not for one call", failingWith(reachable, withChecks).calls(retrying).run(2 * sec).runsChecks(), false},
		{"it does not without a check", failingWith(reachable).run(2 * sec).runsChecks(), false},
		{"it does not if the peer has had a success", failingWith(recentSuccess, withChecks).run(2 * sec).runsChecks(), false},
		{"a pass then leads to a switch", failingWith(reachable, withChecks).checksGive(Passing, Passing).activeWithin(10 * sec), "b"},
		{"a failure blames its path", failingWith(reachable, withChecks).checksGive(Failing, Failing).run(5 * sec).state(), "a own_path"},
		{"so does a check that cannot run", failingWith(reachable, withChecks).checksGive(Untested).run(5 * sec).state(), "a own_path"},
		{"a peer may ask for the checks", asked().after(recheckFor - Tick).runsChecks(), true},
		{"they end after 10 s", asked().after(recheckFor).runsChecks(), false},
		{"they end with a switch", asked().learns(choiceOf(1, "b")).runsChecks(), false},
	})
}

func TestCheckerWithoutCallsAsksPeersThatSucceed(t *testing.T) {
	asks := func(r *rig) []string {
		r.timeUntil(func() bool { return len(r.recipients(Recheck)) > 0 })
		return r.recipients(Recheck)
	}
	checker := func() *rig {
		return running(withChecks, live("p", "q")).checksGive(Failing, Passing).peerReports("p", served).peerReports("q", idle)
	}
	confirming := failureAt("a")
	confirming.Served = true
	checkRules(t, []rule{
		{"its own path may be broken", checker().timeToSwitch(), never},
		{"it asks the peer whose calls succeed", asks(checker()), "[p]"},
		{"it waits until the check keeps failing", checker().ticksThatSend(Recheck, 5*sec), 0},
		{"that peer's failed check confirms it", checker().peerReports("p", served.with(confirming)).run(10 * sec).state(), "b"},
		{"it then asks no peer", checker().peerReports("p", served.with(confirming)).ticksThatSend(Recheck, 10*sec), 0},
		{"any passing check contradicts it", checker().calls(succeeding).peerReports("q", idle.with(passAt("a"))).timeToSwitch(), never},
	})
}

func TestWhichStandbyIsChosen(t *testing.T) {
	after := func(r *rig) string { return r.calls(failing).run(1500 * ms).state() }
	checked := func(results ...Health) *rig { return running(threeEntries, withChecks).checksGive(results...) }
	disputed := func(own Health, peer Check) *rig {
		return running(withChecks, live("p")).checksGive(Failing, own).peerReports("p", witness.with(peer))
	}
	checkRules(t, []rule{
		{"without a check it is the next one", after(running(threeEntries)), "b"},
		{"the next one follows the active one", after(running(threeEntries).learns(choiceOf(1, "b"))), "c"},
		{"a drained one is skipped", after(running(threeEntries).sees(View{Drained: []string{"b"}})), "c"},
		{"the first one that passes wins", after(checked(Failing, Passing, Passing)), "b"},
		{"one that fails is skipped", after(checked(Failing, Failing, Passing)), "c"},
		{"a pass beats a check that cannot run", after(checked(Failing, Untested, Passing)), "c"},
		{"a check that cannot run beats a failure", after(checked(Failing, Failing, Untested)), "c"},
		{"a one-way group needs a pass", after(running(withChecks, oneWay).checksGive(Failing, Untested)), "a no_standby"},
		{"none is chosen if all fail", after(checked(Failing, Failing, Failing)), "a no_standby"},
		{"none is chosen before its first check", after(checked(Failing)), "a no_standby"},
		{"a tie among the checkers is no pass", after(disputed(Passing, failureAt("b"))), "a no_standby"},
		{"a peer's failure counts against an untested one", after(disputed(Untested, failureAt("b"))), "a no_standby"},
		{"a peer's pass counts for one", after(disputed(Untested, passAt("b"))), "b"},
	})
}

func TestReturnAfterAFailover(t *testing.T) {
	moved := func(settings ...setting) *rig { return running(settings...).learns(failoverOf("a", "b")) }
	used := func(settings ...setting) *rig { return moved(settings...).once(succeeding) }
	backwards := running().learns(choiceOf(0, "b")).learns(failoverOf("b", "a")).once(succeeding)
	thirdEntry := running(threeEntries).learns(failoverOf("b", "c")).once(succeeding)
	var stays []time.Duration
	for r := running().calls(failing); len(stays) < 7; {
		stays = append(stays, r.timeToSwitch().Truncate(sec))
	}
	checkRules(t, []rule{
		{"after a success it waits for a minute", used().calls(failing).timeToSwitch(), holdDown},
		{"so does a return to a lower entry", backwards.calls(failing).timeToSwitch(), holdDown},
		{"so does a return to any preferred entry", thirdEntry.calls(failing).timeToSwitch(), holdDown},
		{"a further standby needs no wait", used(threeEntries).calls(failing).timeToSwitch(), sec},
		{"nor does an outage that the checks detect", used(withChecks).checksGive(Passing, Failing).calls(failing).timeToSwitch(), sec},
		{"one that they miss does", used(withChecks).checksGive(Passing, Passing).calls(failing).timeToSwitch(), holdDown},
		{"without a success the stays grow", stays, "[1s 1s 1s 1s 2s 3s 4s]"},
		{"doubtful timeouts allow one early return", moved().calls(suspected).timeToSwitch(), 5 * sec},
		{"they allow no second one", moved().calls(suspected).switched().timeToSwitch() >= holdDown-Tick, true},
		{"a one-way group does not search", moved(oneWay, withChecks).checksGive(Untested, Passing).calls(failing).timeToSwitch(), never},
		{"it never returns after a success", used(oneWay).calls(failing).run(2 * holdDown).state(), "b one_way"},
		{"a failover is on trial", moved().OnTrial(), true},
		{"a success ends the trial", used().OnTrial(), false},
		{"a one-way group has no trial", moved(oneWay).OnTrial(), false},
		{"nor has an override", running().sees(View{Prefer: "b"}).tick().OnTrial(), false},
	})
}

func TestUndoOfAFailover(t *testing.T) {
	moved := func(settings ...setting) *rig {
		return running(append(settings, withChecks)...).learns(failoverOf("a", "b")).checksGive(Passing, Passing)
	}
	passedThroughout := running(withChecks).checksGive(Passing, Passing).run(5 * sec).learns(failoverOf("a", "b"))
	override, relapsed := failoverOf("a", "b"), failoverOf("a", "b")
	override.Reason, override.Epoch = inspect.SwitchOverride, 2
	relapsed.Relapses, relapsed.Epoch = 2, 2
	checkRules(t, []rule{
		{"it follows the grace period", moved().timeToSwitch(), sec},
		{"it has its own reason", moved().switched().choice.Reason, inspect.SwitchUndone},
		{"it keeps the count of relapses", moved().learns(relapsed).switched().choice.Relapses, 2},
		{"a success prevents it", moved().once(succeeding).timeToSwitch(), never},
		{"so does a peer's success", moved(live("p")).peerReports("p", served).timeToSwitch(), never},
		{"the old endpoint must pass its check", moved(live("p")).peerReports("p", idle.with(passAt("a"))).checksGive(Failing, Passing).ticksThatSend(Poll, 5*sec), 0},
		{"its check must have failed before", passedThroughout.timeToSwitch(), never},
		{"most checkers must agree", moved(live("p")).peerReports("p", idle.with(failureAt("a"))).timeToSwitch(), never},
		{"it needs a majority", moved(fleetSize(2)).timeToSwitch(), never},
		{"an override is not undone", moved().learns(override).timeToSwitch(), never},
		{"an idle one-way group stays", moved(oneWay).timeToSwitch(), never},
		{"one that has had a failure returns", moved(oneWay).once(failing).timeToSwitch(), sec},
	})
}

func TestFailback(t *testing.T) {
	atStandby := func(c Choice, settings ...setting) *rig {
		r := running(append([]setting{withChecks, failback(10 * sec)}, settings...)...)
		return r.learns(c).once(succeeding).checksGive(Passing, Passing)
	}
	moved := func(settings ...setting) *rig { return atStandby(failoverOf("a", "b"), settings...) }
	relapsed := func(n uint8) *rig {
		c := failoverOf("a", "b")
		c.Relapses = n
		return atStandby(c)
	}
	passedThroughout := func(c Choice, settings ...setting) *rig {
		r := running(append(settings, withChecks, failback(10*sec))...).checksGive(Passing, Passing)
		return r.run(20 * sec).learns(c).once(succeeding)
	}
	peerSays := func(change func(*Check)) time.Duration {
		c := passAt("a")
		c.Preferred = true
		change(&c)
		return moved(live("p")).peerReports("p", idle.with(c)).timeToSwitch()
	}
	relapsesAfter := func(d time.Duration) uint8 {
		return relapsed(1).switched().calls(succeeding).run(d).calls(failing).checksGive(Failing, Passing).switched().choice.Relapses
	}
	checkRules(t, []rule{
		{"the check must pass for the delay", moved().timeToSwitch(), 10 * sec},
		{"it has its own reason", moved().switched().choice.Reason, inspect.SwitchFailback},
		{"it is off by default", moved(failback(0)).timeToSwitch(), never},
		{"a failed check restarts the delay", moved().run(5*sec).checked(0, Failing).run(sec).timeToSwitch(), 9 * sec},
		{"a failing check causes no poll", moved(live("p")).checksGive(Failing, Passing).ticksThatSend(Poll, 20*sec), 0},
		{"nor does a drained entry", moved(live("p")).sees(View{Drained: []string{"a"}}).ticksThatSend(Poll, 20*sec), 0},
		{"nor does a short run of passes", moved(live("p")).run(5*sec).checked(0, Failing).ticksThatSend(Poll, 10*sec), 0},
		{"a drained entry is skipped", atStandby(failoverOf("b", "c"), threeEntries).sees(View{Drained: []string{"a"}}).switched().Active(), "b"},
		{"a check that missed the outage counts after a minute", passedThroughout(failoverOf("a", "b")).timeToSwitch(), holdDown},
		{"that of another entry counts at once", passedThroughout(failoverOf("b", "c"), threeEntries).timeToSwitch(), 10 * sec},
		{"a one-way group has none", moved(oneWay).timeToSwitch(), never},
		{"it needs a majority", moved(fleetSize(2)).timeToSwitch(), never},
		{"the second checker must agree", peerSays(func(*Check) {}), 10100 * ms},
		{"it must prefer the entry", peerSays(func(c *Check) { c.Preferred = false }), never},
		{"its check must pass", peerSays(func(c *Check) { c.Passing = false }), never},
		{"it must have passed for the delay", peerSays(func(c *Check) { c.PassingFor = 9 * sec }), never},
		{"a relapse raises the delay to a minute", relapsed(1).timeToSwitch(), time.Minute},
		{"each further one doubles it", relapsed(3).timeToSwitch(), 4 * time.Minute},
		{"a failover soon after a failback is a relapse", relapsesAfter(time.Minute), 2},
		{"one after five minutes resets the count", relapsesAfter(relapseWindow), 0},
		{"one after a failover keeps it", relapsed(1).calls(failing).checksGive(Passing, Failing).switched().choice.Relapses, 1},
	})
}

func TestOverrides(t *testing.T) {
	prefer := func(name string) View { return View{Prefer: name} }
	drain := func(names ...string) View { return View{Drained: names} }
	under := func(v View, settings ...setting) *rig { return running(settings...).sees(v).tick() }
	checkRules(t, []rule{
		{"a pin switches at once", under(prefer("b")).state(), "b"},
		{"the operator is its source", under(prefer("b")).status().Source, inspect.SourceOperator},
		{"it switches only once", under(prefer("b")).run(5 * sec).status().Epoch, 1},
		{"a pin of the active entry is no switch", under(prefer("a")).status().Epoch, 0},
		{"a pin shows in the status", under(prefer("a")).status().Pinned, true},
		{"the next pin waits for a second", under(prefer("b")).sees(prefer("a")).timeToSwitch(), overrideSettles - Tick},
		{"a pin after a failover does not", running().learns(failoverOf("a", "b")).sees(prefer("a")).timeToSwitch(), "0s"},
		{"a pin returns to a deposed entry", running(oneWay).learns(failoverOf("a", "b")).once(succeeding).sees(prefer("a")).tick().state(), "a"},
		{"a pin of the first entry blocks a failover", under(prefer("a")).calls(failing).run(5 * sec).state(), "a pinned"},
		{"so does a pin of an unknown entry", under(prefer("z")).calls(failing).run(5 * sec).state(), "a pinned"},
		{"so does a freeze", under(View{Frozen: true}).calls(failing).run(5 * sec).state(), "a pinned"},
		{"a freeze blocks nothing within the grace period", under(View{Frozen: true}).calls(failing).run(sec).state(), "a"},
		{"a freeze replaces an earlier reason", running(live("p")).peerReports("p", served).calls(failing).run(1200 * ms).calls(nil).sees(View{Frozen: true}).tick().state(), "a"},
		{"a drain leaves the active entry", under(drain("a")).state(), "b"},
		{"it skips other drained entries", under(drain("a", "b"), threeEntries).state(), "c"},
		{"it stays if all are drained", under(drain("a", "b")).state(), "a"},
		{"a drain of another entry changes nothing", under(drain("b"), threeEntries).state(), "a"},
		{"a pin outranks a drain", under(View{Prefer: "a", Drained: []string{"a"}}).state(), "a"},
		{"a drain outranks a freeze", under(View{Frozen: true, Drained: []string{"a"}}).state(), "b"},
	})
}

func TestDrainWaitsForACheck(t *testing.T) {
	drainA := View{Drained: []string{"a"}}
	drained := func(results []Health, settings ...setting) *rig {
		return running(append(settings, withChecks)...).checksGive(results...).calls(succeeding).run(2 * sec).sees(drainA)
	}
	waiting := func() *rig { return drained([]Health{Passing, Standby}, oneWay).run(time.Minute) }
	uninformed := func() *rig { return bystander(oneWay, withChecks).sees(drainA) }
	checkRules(t, []rule{
		{"a one-way group stays, and says why", waiting().state(), "a drain_waits"},
		{"it deposes nothing", waiting().status().Deposed, "[]"},
		{"it stays if the check fails", drained([]Health{Passing, Failing}, oneWay).activeWithin(time.Minute), "a"},
		{"it stays if the check cannot run", drained([]Health{Passing, Untested}, oneWay).activeWithin(time.Minute), "a"},
		{"it follows a promotion", waiting().checksGive(Passing, Passing).run(2 * sec).state(), "b"},
		{"the operator is the source", waiting().checksGive(Standby, Passing).switched().status().Source, inspect.SourceOperator},
		{"a drain that has expired is not blocked", waiting().sees(View{}).tick().state(), "a"},
		{"it follows no later promotion", waiting().sees(View{}).checksGive(Passing, Passing).activeWithin(time.Minute), "a"},
		{"a pin does not wait", waiting().sees(View{Prefer: "b", Drained: []string{"a"}}).tick().Active(), "b"},
		{"a check that passes already causes no wait", drained([]Health{Passing, Passing}, oneWay).tick().state(), "b"},
		{"a replica is skipped", drained([]Health{Passing, Standby, Passing}, oneWay, threeEntries).tick().state(), "c"},
		{"without a check there is nothing to wait for", running(oneWay).sees(drainA).tick().state(), "b"},
		{"a member that runs no checks waits too", uninformed().run(time.Minute).state(), "a drain_waits"},
		{"it uses the checks of its peers", uninformed().peerReports("p", Report{}.with(passAt("b"))).run(sec).state(), "b"},
		{"a two-way group does not wait", drained([]Health{Passing, Failing}).tick().state(), "b"},
		{"it prefers an entry that passes", drained([]Health{Passing, Failing, Passing}, threeEntries).tick().state(), "c"},
	})
}

func TestVetoOfAMinority(t *testing.T) {
	by := func(backers uint64, active string) Choice {
		c := failoverOf("a", active)
		c.Backers = backers
		return c
	}
	// The fleet has four members, of which q replies to a poll, and p and s do not.
	member := func(settings ...setting) *rig {
		return running(append(settings, live("p", "q"), lost("s"))...).peerReports("q", idle)
	}
	working := func(settings ...setting) *rig { return member(settings...).calls(succeeding).tick() }
	outcome := func(r *rig, c Choice) string { return r.learns(c).run(sec).Active() }
	unconfirmed, deposing, newer := by(0, "b"), by(2, "b"), by(1, "c")
	unconfirmed.Unconfirmed = true
	deposing.Origin, deposing.Deposed = ID{}, []ID{idOf("a")}
	newer.Epoch = 2
	returning := choiceOf(2, "a")
	returning.Backers = 1
	vetoed := working().learns(by(2, "b")).run(vetoTimeout + Tick)
	checkRules(t, []rule{
		{"a majority's Choice is adopted at once", working().learns(by(3, "b")).Active(), "b"},
		{"so is an operator's", working().learns(by(0, "b")).Active(), "b"},
		{"a minority's waits for a poll", member().learns(by(2, "b")).timeToSwitch(), vetoTimeout},
		{"as many members with a working endpoint veto it", outcome(working(), by(2, "b")), "a"},
		{"fewer do not", outcome(running(live("p", "q"), lost("s")).calls(succeeding).tick(), by(2, "b")), "b"},
		{"an unconfirmed Choice is a minority's", outcome(working(), unconfirmed), "a"},
		{"a passing check is a reason for a veto", outcome(member(withChecks).checksGive(Passing), by(1, "b")), "a"},
		{"so is an override", outcome(member().sees(View{Frozen: true}), by(1, "b")), "a"},
		{"so is a return to a deposed entry", outcome(member(oneWay).learns(failoverOf("a", "b")).once(succeeding).after(time.Minute), returning), "b"},
		{"a check that keeps failing rules it out", outcome(member(withChecks).calls(succeeding).checksGive(Failing, Standby).run(10*sec), by(1, "b")), "b"},
		{"a minority that has had a success wins a tie", outcome(working(oneWay), deposing), "b"},
		{"the newest contested Choice counts", outcome(member(threeEntries).learns(by(1, "b")), newer), "c"},
		{"an older one does not replace it", outcome(member(threeEntries).learns(newer), by(1, "b")), "c"},
		{"a veto has a higher epoch", vetoed.choice.Epoch, 2},
		{"it claims more backers", vetoed.choice.Backers, 3},
		{"all peers get it", vetoed.recipients(Announce), "[p q]"},
		{"it is repeated for a second", vetoed.ticksThatSend(Announce, 900*ms), 9},
	})
}

func TestChoiceThatLeavesAllLists(t *testing.T) {
	removed := func(settings ...setting) *rig {
		r := running(append(settings, threeEntries)...).run(2 * sec)
		r.SetEntries(listOf("b", "c"))
		return r
	}
	chosen := func(r *rig) string { return r.run(5 * sec).choice.Active }
	listedByPeer := removed(live("p")).peerReports("p", idle).receives(Message{Kind: Announce, Choice: running().choice, Entries: running().ids})
	readdressed := running().run(2 * sec)
	readdressed.SetEntries([]Entry{{Name: "a", Address: "new.test"}, listOf("b")[0]})
	readdressed.tick()
	checkRules(t, []rule{
		{"calls go to the first entry at once", removed().Active(), "b"},
		{"they need not wait", removed().Ready(), true},
		{"a one-way group holds them", removed(oneWay).Ready(), false},
		{"the status names the unknown entry", removed().status().Previous, "a"},
		{"it gives the reason", removed().status().Reason, inspect.SwitchUnknownEndpoint},
		{"the fleet then switches", chosen(removed()), "b"},
		{"it prefers an entry that passes its check", chosen(removed(withChecks).checksGive(Untested, Passing)), "c"},
		{"it stays at an entry that passes", chosen(removed(withChecks).checksGive(Passing, Passing)), "b"},
		{"all peers must reply", chosen(removed(live("p", "q")).peerReports("p", idle)), "a"},
		{"they must be a majority", chosen(removed(fleetSize(2))), "a"},
		{"failures at the substitute cause no failover", chosen(removed(live("p", "q")).peerReports("p", witness).calls(failing)), "a"},
		{"a peer's list counts for 2 s", listedByPeer.ticksThatSend(Poll, refutedInterval), 0},
		{"a new address is no switch", readdressed.choice.Epoch, 0},
		{"it revises the Choice", []any{readdressed.choice.Revision, readdressed.choice.Server}, []any{2, hash("new.test")}},
	})
}
