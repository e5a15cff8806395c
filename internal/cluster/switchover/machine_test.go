package switchover

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestFirstChoice(t *testing.T) {
	ready := func(r *rig) time.Duration { return r.timeUntil(r.Ready) }
	starting := func(r *rig, from string) *rig { return r.receives(Message{Kind: Join, From: from}) }
	withSibling := func() *rig { return newcomer().once(func(r *rig) { r.SetPeers(new(Peers), true) }) }
	checker := func(results ...Health) *rig { return newcomer(withChecks).checksGive(results...) }
	first := func(r *rig) string { return r.run(MaxStart + Tick).Active() }
	checkRules(t, []rule{
		{"a member without peers makes it at once", ready(newcomer()), "0s"},
		{"so does one whose peers are all starting", ready(starting(newcomer(live("p")), "p")), "0s"},
		{"a silent peer delays it", ready(newcomer(live("p"))), MaxStart},
		{"so do untried seeds", ready(newcomer().sees(View{Searching: true})), MaxStart},
		{"so does a silent group in the same process", ready(withSibling()), MaxStart},
		{"a starting one does not", ready(starting(withSibling(), "self")), "0s"},
		{"half of the fleet waits for a majority", ready(starting(newcomer(live("p"), fleetSize(4)), "p")), MaxStart},
		{"two of three do not", ready(starting(newcomer(live("p"), fleetSize(3)), "p")), "0s"},
		{"a one-way group waits without a limit", ready(newcomer(live("p"), oneWay)), never},
		{"the wait shows in the status after a second", newcomer(live("p")).run(JoinWait).state(), "a no_choice"},
		{"it does not show before", newcomer(live("p")).run(JoinWait - Tick).state(), "a"},
		{"a passing check ends the wait", ready(checker(Passing)), "0s"},
		{"it does so without a tick", checker().tick().checked(0, Passing).Ready(), true},
		{"a check without a result delays it", ready(checker()), MaxStart},
		{"that wait begins after the one for peers", ready(newcomer(withChecks, live("p"))), 2 * MaxStart},
		{"a check for standbys does not delay it", ready(newcomer(withChecks, standbysOnly)), "0s"},
		{"an entry is skipped after two failures", ready(checker(Failing, Passing)), sec},
		{"the next one is then chosen", first(checker(Failing, Passing)), "b"},
		{"the first entry is chosen if all fail", first(checker(Failing, Failing)), "a"},
		{"a check that cannot run twice counts as a pass", ready(checker(Untested).sees(View{Called: true})), sec},
		{"it does not count before the first call", ready(checker(Untested)), MaxStart},
		{"after a common outage the first entry gets its chance", checker().tick().checked(1, Failing).checked(0, Failing).checked(1, Passing).checked(0, Failing).Ready(), false},
		{"a member that waits for a majority runs the checks", newcomer(withChecks, fleetSize(3)).tick().runsChecks(), true},
		{"one that waits for a peer does not", newcomer(withChecks, live("p")).tick().runsChecks(), false},
		{"a silent peer has not been consulted", newcomer(live("p")).tick().Consulted(), false},
		{"a peer with a Choice has", newcomer(live("p")).learns(choiceOf(1, "b")).Consulted(), true},
		{"a member that only waits for checks has consulted all", checker().tick().Consulted(), true},
		{"a late call changes no Choice", running().learns(choiceOf(1, "b")).once(func(r *rig) { r.Hurry(r.now) }).Active(), "b"},
		{"a start at the first entry warns of nothing", newcomer().tick().TakeWarnings(), "[]"},
	})
}

func TestMessagesThatAMemberSends(t *testing.T) {
	five := live("p", "q", "s", "u", "v")
	withSibling := func(r *rig) *rig { return r.once(func(r *rig) { r.SetPeers(new(Peers), true) }) }
	// untilGossip runs until the member sends its periodic messages.
	untilGossip := func(r *rig) *rig {
		r.run(sec).timeUntil(func() bool { return len(r.sent) > 0 })
		return r
	}
	stranger := Message{Kind: Announce, Program: hash("billing"), Entries: []ID{idOf("z")}}
	atB := func() *rig { return running(live("p")).learns(choiceOf(1, "b")) }
	checkRules(t, []rule{
		{"a starting member asks all unknown peers", newcomer(five).tick().recipients(Join), "[p q s u v]"},
		{"it keeps asking peers that are starting", newcomer(live("p"), fleetSize(9)).receives(Message{Kind: Join}).tick().recipients(Join), "[p]"},
		{"it asks a group in the same process", withSibling(newcomer()).tick().recipients(Join), "[self]"},
		{"it has no Choice to announce", newcomer(live("p")).receives(Message{Kind: Join}).sent, "[]"},
		{"a running member tells that group its Choice", withSibling(running()).tick().recipients(Announce), "[self]"},
		{"it announces the Choice twice a second", running(five).ticksThatSend(Announce, 5*sec), 10},
		{"one peer gets it each time", len(untilGossip(running(five)).recipients(Announce)), 1},
		{"lost peers get it too", untilGossip(running(lost("p", "q"))).recipients(Announce), "[p q]"},
		{"a new Choice goes out in each tick of a second", atB().ticksThatSend(Announce, sec), 10},
		{"three peers get it each time", len(running(five).learns(choiceOf(1, "b")).tick().recipients(Announce)), 3},
		{"a revision goes out as often", running(live("p")).learns(failoverOf("a", "b")).run(2*sec).once(succeeding).ticksThatSend(Announce, sec), 10},
		{"all peers get a switch", running(five).sees(View{Prefer: "b"}).tick().recipients(Announce), "[p q s u v]"},
		{"unknown peers are asked for their lists", untilGossip(running(live("p", "q")).learns(running().choice)).recipients(Join), "[q]"},
		{"another program is asked whether its list has changed", untilGossip(running(live("p")).receives(stranger)).recipients(Join), "[p]"},
		{"it is not told the Choice", running(live("p")).receives(stranger).ticksThatSend(Announce, 2*sec), 0},
		{"a Join gets the Choice", atB().receives(Message{Kind: Join}).recipients(Announce), "[p]"},
		{"so does an older Choice", atB().learns(choiceOf(0, "a")).recipients(Announce), "[p]"},
		{"the same Choice gets nothing", atB().learns(choiceOf(1, "b")).sent, "[]"},
		{"a Poll gets the evidence", atB().once(failing).receives(Message{Kind: Poll, Choice: choiceOf(1, "b")}).sent[0].Message.Report.Calls, 1},
		{"a Choice carries its age", atB().after(sec).receives(Message{Kind: Join}).sent[0].Message.Age, sec},
	})
}

func TestWhichChoiceIsAdopted(t *testing.T) {
	of := func(kind Kind, r *rig) string {
		return r.receives(Message{Kind: kind, Choice: choiceOf(1, "b")}).Active()
	}
	minority := failoverOf("a", "b")
	minority.Backers = 1
	guess := func(age time.Duration) string {
		r := newcomer(live("p", "q")).run(MaxStart + Tick)
		return r.receives(Message{Kind: Announce, Choice: minority, Age: age}).Active()
	}
	unconfirmed := choiceOf(1, "b")
	unconfirmed.Unconfirmed = true
	age := func(r *rig) time.Duration {
		_, since := r.Status(r.now)
		return r.now - since
	}
	revised := choiceOf(1, "b")
	revised.Revision = 2
	atB := func() *rig { return running().receives(Message{Kind: Announce, Choice: choiceOf(1, "b"), Age: sec}) }
	checkRules(t, []rule{
		{"a newer one is", of(Announce, running()), "b"},
		{"an older one is not", of(Announce, running().learns(choiceOf(2, "a"))), "a"},
		{"a Join may carry it", of(Join, running()), "b"},
		{"so may a Recheck", of(Recheck, running()), "b"},
		{"a later release's kind is ignored", of(Recheck+1, running()), "a"},
		{"so is a message without a kind", of(0, running()), "a"},
		{"a starting member takes a minority's", newcomer(live("p", "q")).learns(minority).Active(), "b"},
		{"so does one that has guessed after it was made", guess(time.Minute), "b"},
		{"one that has started before does not", guess(sec), "a"},
		{"nor does one that has seen a switch", running(live("p", "q")).learns(choiceOf(1, "a")).receives(Message{Kind: Announce, Choice: minority, Age: time.Minute}).Active(), "a"},
		{"adopting it confirms it", newcomer().learns(unconfirmed).choice.Unconfirmed, false},
		{"a confirmed one replaces an unconfirmed one", running().calls(failing).switched().learns(choiceOf(1, "a")).Active(), "a"},
		{"it keeps the time at which it was made", age(atB()), sec},
		{"a revision does not renew that time", age(atB().learns(revised)), sec},
		{"a revision may show that it is earlier", age(atB().receives(Message{Kind: Announce, Choice: revised, Age: 2 * sec})), 2 * sec},
		{"a new epoch renews it", age(atB().learns(choiceOf(2, "b"))), "0s"},
		{"so does another entry in the same epoch", age(running().learns(choiceOf(1, "a")).after(sec).learns(choiceOf(1, "b"))), "0s"},
	})
}

func TestWhichEntriesAreDeposed(t *testing.T) {
	moved := func(settings ...setting) *rig {
		return running(append(settings, threeEntries)...).learns(failoverOf("a", "b"))
	}
	used := func(settings ...setting) *rig { return moved(append(settings, oneWay)...).once(succeeding) }
	deposed := func(r *rig) []string { return r.status().Deposed }
	pinned := func(r *rig, name string) *rig { return r.sees(View{Prefer: name}).run(2 * sec) }
	again, minority := failoverOf("a", "b"), choiceOf(2, "b")
	again.Epoch, minority.Backers = 2, 1
	rejoined := choiceOf(1, "b")
	rejoined.Reason, rejoined.Previous, rejoined.Revision = inspect.SwitchFailure, "a", 9
	checksAfterRejoin := func(entry int, h Health) int {
		r := used(withChecks).checked(entry, h).learns(rejoined)
		return len(r.report(r.now).Checks)
	}
	checkRules(t, []rule{
		{"a switch deposes none", deposed(moved(oneWay)), "[]"},
		{"the first success deposes the old one", deposed(used()), "[a]"},
		{"further successes revise nothing", used().once(succeeding).choice.Revision, 2},
		{"only a one-way group has any", deposed(moved().once(succeeding)), "[]"},
		{"a success at a substitute deposes none", deposed(running(oneWay, threeEntries).learns(failoverOf("a", "z")).once(succeeding)), "[]"},
		{"an entry that had no success is not deposed", deposed(pinned(moved(oneWay), "c").once(succeeding)), "[a]"},
		{"one that had a success is", deposed(pinned(used(), "c").once(succeeding)), "[a b]"},
		{"a return before any success deposes none", deposed(pinned(moved(oneWay), "a").once(succeeding)), "[]"},
		{"a return by an override rehabilitates the entry", deposed(pinned(pinned(used(), "a"), "b")), "[]"},
		{"an earlier success counts for a repeated switch", deposed(used().learns(again)), "[a]"},
		{"a minority at the same entry erases none", deposed(used(live("p", "q")).learns(minority)), "[a]"},
		{"it needs no poll", used(live("p", "q")).learns(minority).status().Epoch, 2},
		{"a pass from before a rejoin is discarded", checksAfterRejoin(0, Passing), 0},
		{"a failure is kept", checksAfterRejoin(0, Failing), 1},
		{"so is a pass of another entry", checksAfterRejoin(2, Passing), 1},
		{"the status names the previous entry", []any{moved().status().Previous, moved().status().Reason}, []any{"a", inspect.SwitchFailure}},
	})
}

func TestSubstituteForAnUnknownEntry(t *testing.T) {
	after := func(r *rig, c Choice) string { return r.learns(c).Active() }
	deposing := choiceOf(1, "z")
	deposing.Deposed = []ID{idOf("a")}
	checkRules(t, []rule{
		{"it is the first entry", after(running(threeEntries), choiceOf(1, "z")), "a"},
		{"it is not the one that the fleet has left", after(running(threeEntries), failoverOf("a", "z")), "b"},
		{"it is not a deposed one", after(running(threeEntries, oneWay), deposing), "b"},
		{"it is not one that fails its check", after(running(threeEntries, withChecks).checked(1, Failing), failoverOf("a", "z")), "c"},
		{"if all fail it is the first that is not deposed", after(running(withChecks, oneWay).checked(1, Failing), deposing), "b"},
		{"the only entry is always used", after(running(oneWay, listing(listOf("a")...)), deposing), "a"},
		{"this member is the source of the status", running().learns(choiceOf(1, "z")).status().Source, inspect.SourceLocal},
	})
}
