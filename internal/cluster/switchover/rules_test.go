package switchover

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// lifetime draws the events of a database's life. It knows which server the fleet must use.
type lifetime struct {
	*world
	primary  string
	former   string // the primary during a promotion
	minority []*node
}

// check fails if a member of the majority calls another server than the primary.
func (l *lifetime) check(n *node) {
	if s := n.server(); n.Ready() && s != l.primary && s != l.former && !slices.Contains(l.minority, n) {
		l.t.Fatalf("seed %d, after %v: %s of %d members uses %s instead of %s: %+v", l.seed, l.events, n.name, len(l.nodes), s, l.primary, n.choice)
	}
}

func (l *lifetime) seconds(most int) { l.run(time.Duration(1+l.random.IntN(10*most)) * Tick) }

func (l *lifetime) other() string {
	others := slices.DeleteFunc(slices.Clone(l.endpoints), func(s string) bool { return s == l.primary })
	return others[l.random.IntN(len(others))]
}

// promote replaces the primary, which crashes or is demoted. In a one-way fleet a crashed one
// returns writable.
func (l *lifetime) promote() {
	next := l.other()
	l.standby[next] = true
	l.run(4 * time.Second)
	l.former, l.primary = l.primary, next
	l.down[l.former], l.standby[l.former] = l.random.IntN(2) == 0, true
	l.seconds(3)
	l.standby[next] = false
	if l.run(5 * time.Second); !l.down[l.former] {
		l.run(2 * persistentChecks * time.Second)
	}
	l.down[l.former], l.standby[l.former], l.former = false, !l.config.OneWay || !l.down[l.former], ""
}

func (l *lifetime) restartServer() {
	s := l.endpoints[l.random.IntN(len(l.endpoints))]
	l.down[s] = true
	l.seconds(10)
	l.down[s] = false
}

// cutOff keeps a minority from the primary, and perhaps from its peers. To that minority the other
// servers look writable.
func (l *lifetime) cutOff() {
	side := l.random.IntN(2)
	for _, i := range l.random.Perm(len(l.nodes))[:(len(l.nodes)-1)/2] {
		n := l.nodes[i]
		n.side, n.unreachable, l.minority = side, l.primary, append(l.minority, n)
	}
	l.changed = l.now
	l.seconds(30)
	for _, n := range l.minority {
		n.side, n.unreachable = 0, ""
	}
	l.changed = l.now
	l.run(detectionDelay)
	l.minority = nil
}

// rollOut gives the members a new list one by one, with or without a restart.
func (l *lifetime) rollOut(list []Entry) {
	restart := len(l.nodes) > 1 && l.random.IntN(2) == 0
	l.list = list
	for _, n := range l.nodes {
		l.rotatePassword(n)
		if n.SetEntries(n.addressed(list)); restart {
			l.start(n)
		}
		l.run(2 * time.Second)
	}
}

func (l *lifetime) rotatePassword(n *node) {
	if n.user != "" {
		n.login = fmt.Sprintf("%s:%d@", n.user, l.now)
	}
}

// changeLists removes a passive server, and then lists all in a new order and under each other's names.
func (l *lifetime) changeLists() {
	removed := l.other()
	l.rollOut(slices.DeleteFunc(slices.Clone(l.list), func(e Entry) bool { return e.Address == removed }))
	var list []Entry
	for i, k := range l.random.Perm(len(l.endpoints)) {
		list = append(list, Entry{Name: l.endpoints[i], Address: l.endpoints[k]})
	}
	l.rollOut(list)
}

func newLifetime(t *testing.T, seed uint64) *lifetime {
	l := &lifetime{world: newWorld(t, seed)}
	l.config.FailbackAfter = 0 // a failback may leave a server that works
	l.checks, l.config.OneWay, l.primary = true, seed%2 == 0, l.endpoints[l.random.IntN(2)]
	for _, s := range l.endpoints {
		l.standby[s] = s != l.primary
	}
	for i, n := range l.nodes {
		if seed%3 == 0 { // two programs, one of which uses a connection pooler
			n.port = []string{":5432", ":6432"}[i%2]
		}
		if seed%3 == 1 { // two programs with their own logins
			n.user = []string{"shop", "billing"}[i%2]
			l.rotatePassword(n)
		}
		l.start(n)
	}
	l.invariant = l.check
	l.run(10 * time.Second)
	return l
}

func TestRandomHistoriesKeepTheMajorityAtThePrimary(t *testing.T) {
	seeds := uint64(50)
	if testenv.Slow() {
		seeds = 3000
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l := newLifetime(t, seed)
			for range 8 {
				i := l.random.IntN(4)
				l.events = append(l.events, []string{"promotion", "restart", "partition", "lists"}[i])
				[]func(){l.promote, l.restartServer, l.cutOff, l.changeLists}[i]()
				l.run(4 * time.Second)
			}
			if slices.ContainsFunc(l.nodes, func(n *node) bool { return !n.Ready() }) {
				t.Errorf("seed %d: a member still holds its calls", seed)
			}
		})
	}
}

func TestRemovalFromAllListsIsASwitch(t *testing.T) {
	for seed := range uint64(30) {
		l := newLifetime(t, seed)
		all := l.list
		l.invariant, l.former, l.primary = nil, l.primary, l.other()
		l.standby[l.primary] = false
		l.rollOut(slices.DeleteFunc(slices.Clone(all), func(e Entry) bool { return e.Address != l.primary }))
		l.run(10 * time.Second)
		l.standby[l.former], l.former, l.invariant = true, "", l.check
		l.rollOut(all)
	}
}

func TestOnlyRelatedMembersShareAChoice(t *testing.T) {
	for _, c := range []struct{ program, primary, standby, want string }{
		{"shop", "a", "b", "standby"},
		{"shop", "b", "a", "primary"},
		{"shop", "proxy-a", "proxy-b", "standby"},
		{"reports", "b", "a", "primary"},
		{"reports", "a", "b", "standby"},
		{"reports", "", "", "standby"},
		{"billing", "c", "d", "primary"},
		{"billing", "a:6432", "b:6432", "standby"},
		{"billing", "b:6432", "a:6432", "primary"},
		{"billing", "c:6432", "b:6432", "primary"},
		{"billing", "b:6432", "b:6433", "primary"},
		{"billing", "a:6432/billing", "b:6432/billing", "primary"},
	} {
		sender := New(0, Config{Self: "m0", Program: "shop"}, []Entry{{Name: "primary", Address: "a"}, {Name: "standby", Address: "b"}})
		sender.Step(0, View{Prefer: "standby"})
		sender.send(0, Announce, "m1")
		m := New(0, Config{Self: "m1", Program: c.program}, []Entry{{Name: "primary", Address: c.primary}, {Name: "standby", Address: c.standby}})
		m.SetPeers(&Peers{Live: []string{"m0"}}, false)
		m.Deliver(0, &sender.TakeOutbox()[0].Message)
		if m.Step(0, View{}); !m.Ready() || m.Active() != c.want {
			t.Errorf("%+v: ready is %v at %s", c, m.Ready(), m.Active())
		}
	}
}

func TestSwitchByAReleasedMemberDeposes(t *testing.T) {
	m := New(0, Config{Self: "m0", OneWay: true}, []Entry{{Name: "primary", Address: "a"}, {Name: "standby", Address: "b"}})
	m.Step(0, View{})
	in := &Message{Kind: Announce, From: "m1", Choice: Choice{Epoch: 1, Active: "standby", Previous: "primary", Reason: inspect.SwitchFailure}}
	m.Deliver(Tick, in)
	m.Succeeded(Tick)
	m.Deliver(Tick, in)
	if s, _ := m.Status(Tick); s.Endpoint != "standby" || !slices.Equal(s.Deposed, []string{"primary"}) {
		t.Errorf("got %v", s)
	}
}

// A group without a cluster has no link through which it could send.
func TestStandaloneMemberSendsNothing(t *testing.T) {
	entries := []Entry{{Name: "a"}, {Name: "b"}}
	m := New(0, Config{Grace: time.Second}, entries)
	m.Step(0, View{})
	m.Succeeded(0)
	for now := Tick; now < 10*time.Second; now += Tick {
		m.Checked(now, entries[0], Failing)
		m.Step(now, View{Checks: true})
	}
	if out := m.TakeOutbox(); len(out) > 0 {
		t.Errorf("it sends %+v", out[0])
	}
}

func TestHurryEndsOnlyTheWaitForAMajority(t *testing.T) {
	for name, c := range map[string]struct {
		oneWay, ready bool
		view          View
		peers         []string
	}{
		"alone":        {ready: true},
		"one way":      {oneWay: true},
		"seeds left":   {view: View{Searching: true}},
		"no check yet": {view: View{Checks: true}},
		"silent peer":  {peers: []string{"m1"}},
	} {
		m := New(0, Config{Self: "m0", FleetSize: 5, OneWay: c.oneWay}, []Entry{{Name: "a"}, {Name: "b"}})
		m.SetPeers(&Peers{Live: c.peers}, false)
		m.Step(0, c.view)
		m.Hurry(JoinWait)
		warned := slices.Contains(m.TakeWarnings(), Warning{StartedInMinority, "a"})
		if m.Ready() != c.ready || warned != c.ready {
			t.Errorf("%s: ready is %v, and warned is %v", name, m.Ready(), warned)
		}
	}
}

func TestOtherProgramsAreReportedOnce(t *testing.T) {
	for entry, want := range map[Entry][]Warning{
		{Name: "primary", Address: "[::1]:5432/shop"}: nil,
		{Name: "primary", Address: "[::1]:6432/shop"}: {{OtherPorts, "m0"}},
		{Name: "primary", Address: "other:5432/shop"}: {{SeparateProgram, "m0"}},
		{Name: "main", Address: "[::1]:6432/shop"}:    nil,
	} {
		sender := New(0, Config{Self: "m0", Program: "shop"}, []Entry{{Name: "primary", Address: "[::1]:5432/shop"}})
		sender.send(0, Join, "m1")
		sender.send(0, Join, "m1")
		m := New(0, Config{Self: "m1", Program: "billing"}, []Entry{entry})
		for _, out := range sender.TakeOutbox() {
			m.Deliver(0, &out.Message)
		}
		if got := m.TakeWarnings(); !slices.Equal(got, want) {
			t.Errorf("%v: got %v; want %v", entry, got, want)
		}
	}
}

func TestLongListIsReported(t *testing.T) {
	list := []Entry{{Name: "0"}}
	m := New(0, Config{Self: "m0", OneWay: true}, list)
	for len(list) <= MaxEntries {
		list = append(list, Entry{Name: fmt.Sprint(len(list))})
		m.SetEntries(list)
		if got := m.TakeWarnings(); len(got) > 0 != (len(list) > MaxEntries) {
			t.Errorf("%d entries: got %v", len(list), got)
		}
	}
}

// A reply to the poll of an earlier process with the same name lacks the aliases.
func TestStartingMemberIgnoresAReply(t *testing.T) {
	m := New(0, Config{Self: "m0"}, []Entry{{Name: "a"}})
	m.Deliver(0, &Message{Kind: Reply, From: "m1", Choice: Choice{Active: "a", Revision: 1}})
	if m.Ready() {
		t.Error("the member has adopted the Choice")
	}
}
