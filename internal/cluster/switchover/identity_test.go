package switchover

import (
	"fmt"
	"slices"
	"testing"
)

// loginAt returns an entry whose address contains a login.
func loginAt(name, login string) Entry {
	e := listOf(name)[0]
	e.Server, e.Address = e.Address, login+"@"+e.Address
	return e
}

// announcementOf returns the message of another program that has been pinned to its last entry.
func announcementOf(list ...Entry) Message {
	r := newcomer(listing(list...), func(s *setup) { s.Self, s.Program = "p", "billing" })
	return r.sees(View{Prefer: list[len(list)-1].Name}).tick().receives(Message{Kind: Join, From: "self", Program: hash("billing")}).sent[0].Message
}

func TestAddressOf(t *testing.T) {
	checkRules(t, []rule{
		{"a URL loses its scheme, login and query", AddressOf("postgres://app:pw@DB.test:5432/Shop/?ssl=true"), "db.test:5432/Shop"},
		{"a host with a port stays", AddressOf("DB.test:5432"), "DB.test:5432"},
		{"an invalid URL stays", AddressOf("app:%@tcp(db)/shop\n"), "app:%@tcp(db)/shop\n"},
	})
}

func TestWhichEntryAChoiceMeans(t *testing.T) {
	means := func(c Choice, list ...Entry) string {
		r := running(listing(list...)).learns(c)
		if r.choiceUnknown() {
			return "none"
		}
		return r.Active()
	}
	a, b, toB := listOf("a")[0], listOf("b")[0], choiceOf(1, "b")
	renamed, proxied, formerPrimary := Entry{Name: "x", Address: b.Address}, Entry{Name: "b", Address: "proxy"}, Entry{Name: "b", Address: a.Address}
	deposing := toB
	deposing.Deposed = []ID{idOf("a")}
	other := listOf("c")[0]
	checkRules(t, []rule{
		{"the one with its server", means(toB, a, proxied, renamed), "x"},
		{"otherwise the one with its name", means(toB, a, proxied), "b"},
		{"none with another name and server", means(toB, a, other), "none"},
		{"a name does not lead to the server that was left", means(failoverOf("a", "b"), other, formerPrimary), "none"},
		{"nor does it lead to a deposed server", means(deposing, other, formerPrimary), "none"},
		{"an address that entries share identifies none", means(toB, a, renamed, b), "b"},
		{"entries without addresses go by their names", means(Choice{Epoch: 1, Active: "b", Revision: 1}, Entry{Name: "a"}, Entry{Name: "b"}), "b"},
		{"a login is no part of a server", means(toB, a, proxied, Entry{Name: "x", Address: "app@" + b.Address, Server: b.Address}), "x"},
	})
}

func TestChoiceOfAShortReplyIsCompleted(t *testing.T) {
	old := Choice{Epoch: 1, Active: "a", Previous: "b"}
	got := newcomer().learns(old).choice
	unconfirmed := Choice{Epoch: 1, Active: "b", Previous: "a", Unconfirmed: true}
	lists := func(r Report) bool { return (&Message{Report: r}).listsChoice() }
	checkRules(t, []rule{
		{"it gets this member's servers", []uint32{got.Server, got.PreviousServer}, []uint32{idOf("a").Server, idOf("b").Server}},
		{"it gets a revision", got.Revision, 1},
		{"it is on trial", got.Origin, idOf("b")},
		{"a repetition of the current entry is not", running().learns(old).choice.Origin, ID{}},
		{"a confirmed one cannot be vetoed", got.Backers, 0},
		{"an unconfirmed one has one backer", newcomer().learns(unconfirmed).choice.Backers, 1},
		{"a success shows that its sender lists the entry", lists(served), true},
		{"so does a failure", lists(witness), true},
		{"so does a check", lists(idle.with(passAt("a"))), true},
		{"no evidence shows nothing", lists(idle), false},
	})
}

func TestListOfDeposedEntries(t *testing.T) {
	var full []ID
	for i := range MaxDeposed {
		full = with(full, idOf(fmt.Sprint(i)))
	}
	replaced := ID{hash("a"), hash("old.test")}
	without := func(entry int, deposed ...ID) []ID { return running().without(deposed, entry) }
	checkRules(t, []rule{
		{"an entry is listed once", with(full, full[3]), full},
		{"the oldest one makes room", with(full, idOf("a")), append(slices.Clone(full[1:]), idOf("a"))},
		{"a rejoin removes only its entry", without(0, idOf("a"), idOf("b")), []ID{idOf("b")}},
		{"an unknown entry removes no other unknown one", without(-1, idOf("z")), []ID{idOf("z")}},
		{"a server whose name was reused stays deposed", without(0, replaced), []ID{{Server: replaced.Server}}},
		{"a name without a server does not", without(0, ID{Name: hash("a")}), "[]"},
	})
}

func TestWhoIsAPeer(t *testing.T) {
	other := func(list ...Entry) Message { return announcementOf(list...) }
	peers := func(r *rig) []string { return slices.Concat(r.peers, r.lost) }
	member := func(settings ...setting) *rig { return running(append([]setting{live("p")}, settings...)...) }
	stranger := other(listOf("z")...)
	refreshed := func(r *rig, lists ...Peers) *rig {
		for _, p := range lists {
			r.SetPeers(&p, false)
		}
		return r
	}
	isLive, isLost := Peers{Live: []string{"p"}}, Peers{Lost: []string{"p"}}
	checkRules(t, []rule{
		{"an unknown member is", peers(member()), "[p]"},
		{"another program with other servers is not", peers(member().receives(stranger)), "[]"},
		{"one with a common server is", peers(member().receives(other(listOf("z", "b")...))), "[p]"},
		{"so is one with another login there", peers(member().receives(other(loginAt("b", "billing")))), "[p]"},
		{"so is one without addresses", peers(member().receives(other(Entry{Name: "z"}))), "[p]"},
		{"so is any if this member has none", peers(member(listing(Entry{Name: "a"})).receives(stranger)), "[p]"},
		{"so is one with all hosts at other ports", peers(member().receives(other(Entry{Name: "a", Address: "a.test:6432"}))), "[p]"},
		{"a new list may make it one", peers(member().receives(stranger).receives(other(listOf("a")...))), "[p]"},
		{"a change of the membership does not", peers(refreshed(member().receives(stranger), isLive)), "[]"},
		{"nor does a partition", peers(refreshed(member().receives(stranger), isLost)), "[]"},
		{"a member that has left is forgotten", peers(refreshed(member().receives(stranger), Peers{}, isLive)), "[p]"},
	})
}

func TestWhatMessagesExplainAboutAddresses(t *testing.T) {
	message := func(r *rig) Message { return r.receives(Message{Kind: Join, From: "q"}).sent[0].Message }
	pooled := []Entry{{Name: "a", Address: "a.test:6432"}, {Name: "b", Address: "b.test:6432"}}
	billing := []Entry{loginAt("a", "billing"), loginAt("b", "billing")}
	loginOf := func(e Entry) Login { return Login{hash(e.Address), hash(e.Server)} }
	swapped := listing(Entry{Name: "b", Address: "a.test:5432"}, Entry{Name: "a", Address: "b.test:5432"})
	relayed := func(list []Entry) string {
		return running(swapped).receives(message(running().receives(announcementOf(list...)))).Active()
	}
	proxy := []Entry{{Name: "a", Address: "a@proxy", Server: "proxy"}, {Name: "b", Address: "b@proxy", Server: "proxy"}}
	checkRules(t, []rule{
		{"hosts lack their ports", hostsOf([]Entry{{Address: "[::1]:1/shop"}}), []uint32{hash("::1/shop")}},
		{"they are left out if two are equal", hostsOf([]Entry{{Address: "a:1"}, {Address: "a:2"}}), "[]"},
		{"they are left out if one is unknown", hostsOf([]Entry{{Address: "a:1"}, {}}), "[]"},
		{"the sender's own addresses need no alias", message(running()).Aliases, "[]"},
		{"addresses without a login need no explanation", message(running()).Logins, "[]"},
		{"each login is explained once", message(running(listing(billing...))).Logins, []Login{loginOf(billing[0]), loginOf(billing[1])}},
		{"logins that select the server are not", message(running(listing(proxy...))).Logins, "[]"},
		{"a third member finds a server with another port", relayed(pooled), "a"},
		{"it finds one with another login", relayed(billing), "a"},
	})
}

func TestExplanationMayArriveAfterTheChoice(t *testing.T) {
	b := loginAt("b", "billing")
	c := Choice{Epoch: 1, Active: "x", Server: hash(b.Address), Revision: 1}
	then := func(in Message) string {
		in.Kind, in.Choice = Announce, c
		return running().learns(c).receives(in).Active()
	}
	checkRules(t, []rule{
		{"without one the entry is unknown", then(Message{}), "a"},
		{"an alias selects the entry", then(Message{Aliases: []Alias{{c.Server, hash("b.test")}}}), "b"},
		{"so does a login", then(Message{Logins: []Login{{c.Server, hash(b.Server)}}}), "b"},
	})
}

func TestMemoryForOtherAddressesIsBounded(t *testing.T) {
	r := running(listing(loginAt("a", "shop")))
	for i := range uint32(3 * maxLogins) {
		r.receives(Message{Kind: Announce, Choice: r.choice, Logins: []Login{{i + 1, i + 2}}, Aliases: []Alias{{i + 1, i + 2}}})
	}
	checkRules(t, []rule{
		{"logins are limited", len(r.logins) <= maxLogins+1, true},
		{"aliases are limited", len(r.aliases) <= maxAliases+1, true},
		{"the logins in use are kept", len(r.loginsInUse()), 1},
	})
}

func TestNameWithASecretInTheChoice(t *testing.T) {
	list := []Entry{{Name: "a:secret", PublicName: "a:xxxxx"}, {Name: "b:secret", PublicName: "b:xxxxx"}}
	chosen := func(messages ...Message) string {
		r := running(listing(list...), live("p"))
		for _, in := range messages {
			in.Kind = Join
			r.Deliver(r.now, &in)
		}
		return r.sees(View{Prefer: "b:secret"}).tick().choice.Active
	}
	listed := func(id ID) Message { return Message{From: "p", Entries: []ID{id}} }
	public := listed(ID{Name: hash("a:xxxxx")})
	checkRules(t, []rule{
		{"it is masked", chosen(public), "b:xxxxx"},
	})
}
