package switchover

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

const (
	ms    = time.Millisecond
	sec   = time.Second
	t0    = time.Hour
	never = time.Duration(-1)
)

// rule is a named case of a specification.
type rule struct {
	name      string
	got, want any
}

// checkRules runs each rule as a subtest. It compares the printed forms of the values.
func checkRules(t *testing.T, rules []rule) {
	t.Helper()
	for _, r := range rules {
		t.Run(r.name, func(t *testing.T) {
			if got, want := fmt.Sprintf("%+v", r.got), fmt.Sprintf("%+v", r.want); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

// listOf returns entries whose addresses follow from their names.
func listOf(names ...string) (list []Entry) {
	for _, name := range names {
		list = append(list, Entry{Name: name, Address: name + ".test:5432"})
	}
	return list
}

func idOf(name string) ID { return listOf(name)[0].id() }

// choiceOf returns a Choice of the cluster that cannot be vetoed.
func choiceOf(epoch uint64, active string) Choice {
	return Choice{Epoch: epoch, Active: active, Server: idOf(active).Server, By: inspect.SourceCluster, Revision: 1}
}

// failoverOf returns the Choice of a failover that has not produced a success yet.
func failoverOf(from, to string) Choice {
	c := choiceOf(1, to)
	c.Reason, c.Previous, c.PreviousServer, c.Origin = inspect.SwitchFailure, from, idOf(from).Server, idOf(from)
	return c
}

// rig runs the Machine of the member "self", whose peers and servers follow a script. Unless a
// setting says otherwise, it lists the entries a and b, and has a grace period of 1 s.
type rig struct {
	*Machine
	now     time.Duration
	input   View
	call    func(*rig)        // runs in each tick, unless it is nil
	results []Health          // of the checks, which run once a second, in the order of the entries
	reports map[string]Report // with which the peers reply to a poll; the other peers are silent
	sent    []Send            // in the last tick
}

type setup struct {
	Config
	view  View
	list  []Entry
	peers Peers
}

type setting func(*setup)

func oneWay(s *setup)       { s.OneWay = true }
func withChecks(s *setup)   { s.view.Checks = true }
func standbysOnly(s *setup) { s.CheckStandbysOnly = true }
func threeEntries(s *setup) { s.list = listOf("a", "b", "c") }

func listing(list ...Entry) setting    { return func(s *setup) { s.list = list } }
func fleetSize(n int) setting          { return func(s *setup) { s.FleetSize = n } }
func grace(d time.Duration) setting    { return func(s *setup) { s.Grace = d } }
func failback(d time.Duration) setting { return func(s *setup) { s.FailbackAfter = d } }
func live(names ...string) setting     { return func(s *setup) { s.peers.Live = names } }
func lost(names ...string) setting     { return func(s *setup) { s.peers.Lost = names } }

// newcomer returns a member that has no Choice yet.
func newcomer(settings ...setting) *rig {
	s := setup{Config: Config{Self: "self", Service: "db", Program: "shop", Grace: sec}, list: listOf("a", "b")}
	for _, apply := range settings {
		apply(&s)
	}
	r := &rig{Machine: New(t0, s.Config, s.list), now: t0, input: s.view, reports: map[string]Report{}}
	r.SetPeers(&s.peers, false)
	return r
}

// running returns a member of a fleet that has been using its first entry for ten minutes.
func running(settings ...setting) *rig {
	r := newcomer(settings...)
	r.now += 10 * time.Minute
	first := Choice{Active: r.entries[0].publicName(), Server: r.ids[0].Server, Revision: 1}
	r.Deliver(r.now, &Message{Kind: Announce, From: "founder", Choice: first, Age: 10 * time.Minute, Entries: r.ids})
	r.SetPeers(r.members, false)
	return r.run(sec)
}

// bystander returns a running member with so many peers that it is none of the checkers.
func bystander(settings ...setting) *rig { return running(append(settings, live(outranking()...))...) }

// outranking returns the peer p, and three others that are checkers in preference to the member.
var outranking = sync.OnceValue(func() []string {
	var names []string
	for i := range 1000 {
		names = append(names, fmt.Sprint("p", i))
	}
	return append(quorum.Top(quorum.List(names), "db"), "p")
})

func succeeding(r *rig) { r.Succeeded(r.now) }
func failing(r *rig)    { r.Failed(r.now, false, false) }
func retrying(r *rig)   { r.Failed(r.now, false, true) }
func timingOut(r *rig)  { r.Failed(r.now, true, false) }
func suspected(r *rig)  { r.Suspected(r.now, r.now, false) }

// every makes calls less often than in each tick.
func every(d time.Duration, call func(*rig)) func(*rig) {
	var next time.Duration
	return func(r *rig) {
		if r.now >= next {
			next = r.now + d
			call(r)
		}
	}
}

func (r *rig) calls(call func(*rig)) *rig {
	r.call = call
	return r
}

func (r *rig) once(call func(*rig)) *rig {
	call(r)
	return r
}

func (r *rig) checksGive(results ...Health) *rig {
	r.results = results
	return r
}

// checked records the result of one check now.
func (r *rig) checked(entry int, results ...Health) *rig {
	r.view = r.input
	for _, h := range results {
		r.Checked(r.now, r.entries[entry], h)
	}
	return r
}

func (r *rig) peerReports(peer string, report Report) *rig {
	r.reports[peer] = report
	return r
}

func (r *rig) sees(v View) *rig {
	v.Checks = r.input.Checks
	r.input = v
	return r
}

// receives delivers a message. By default it comes from the peer p, which has the same list.
func (r *rig) receives(in Message) *rig {
	if in.From == "" {
		in.From = "p"
	}
	if in.Entries == nil {
		in.Entries = r.ids
	}
	if in.Program == 0 {
		in.Program = hash("shop")
	}
	r.Deliver(r.now, &in)
	r.sent = r.TakeOutbox()
	return r
}

func (r *rig) learns(c Choice) *rig { return r.receives(Message{Kind: Announce, Choice: c}) }

// after lets time pass without a tick.
func (r *rig) after(d time.Duration) *rig {
	r.now += d
	return r
}

func (r *rig) tick() *rig {
	if r.call != nil {
		r.call(r)
	}
	if r.now%sec == 0 {
		for i, h := range r.results {
			r.checked(i, h)
		}
	}
	r.Step(r.now, r.input)
	r.sent = r.TakeOutbox()
	for _, s := range r.sent {
		if report, replies := r.reports[s.To]; replies && s.Message.Kind == Poll {
			r.Deliver(r.now, &Message{Kind: Reply, From: s.To, Choice: r.choice, Age: s.Message.Age, Entries: r.ids, Report: report})
		}
	}
	return r.after(Tick)
}

func (r *rig) run(d time.Duration) *rig {
	for range d / Tick {
		r.tick()
	}
	return r
}

// timeUntil returns the time until the tick after which a condition holds, or never if that takes
// more than five minutes.
func (r *rig) timeUntil(condition func() bool) time.Duration {
	for d := time.Duration(0); d < 5*time.Minute; d += Tick {
		if r.tick(); condition() {
			return d
		}
	}
	return never
}

func (r *rig) timeToSwitch() time.Duration {
	was := r.Active()
	return r.timeUntil(func() bool { return r.Active() != was })
}

// switched runs until the next switch.
func (r *rig) switched() *rig {
	r.timeToSwitch()
	return r
}

// activeWithin returns the entry after the next switch, or the current one if there is none in time.
func (r *rig) activeWithin(d time.Duration) string {
	was, end := r.Active(), r.now+d
	r.timeUntil(func() bool { return r.Active() != was || r.now >= end })
	return r.Active()
}

func (r *rig) status() model.Active {
	s, _ := r.Status(r.now)
	return s
}

// state returns the active entry, and what blocks a switch.
func (r *rig) state() string {
	return strings.TrimSpace(r.Active() + " " + string(r.status().Blocked))
}

// recipients returns the members to which the last tick or delivery has sent a kind of message.
func (r *rig) recipients(kind Kind) (names []string) {
	for _, s := range r.sent {
		if s.Message.Kind == kind {
			names = append(names, s.To)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ticksThatSend counts the ticks of a period in which the member sends a kind of message.
func (r *rig) ticksThatSend(kind Kind, d time.Duration) (n int) {
	for range d / Tick {
		if len(r.tick().recipients(kind)) > 0 {
			n++
		}
	}
	return n
}

func (r *rig) runsChecks() bool {
	entries, _ := r.ToCheck(r.now, sec)
	return len(entries) > 0
}

// These are the reports of peers.
var (
	idle    = Report{}
	served  = Report{Succeeded: true}
	witness = Report{Failures: 20, Calls: 10}
)

func (r Report) with(checks ...Check) Report {
	r.Checks = checks
	return r
}

func passAt(name string) Check {
	return Check{Endpoint: hash(name), Server: idOf(name).Server, Passing: true, PassingFor: time.Hour}
}

func failureAt(name string) Check {
	return Check{Endpoint: hash(name), Server: idOf(name).Server, Failures: 1}
}
