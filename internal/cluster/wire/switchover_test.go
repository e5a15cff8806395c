package wire

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/switchover"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

func switchoverReply() *switchover.Message {
	return &switchover.Message{
		Kind: switchover.Reply, From: "m1", Service: "db", Age: time.Hour,
		Choice: switchover.Choice{
			Epoch: 7, Active: "standby", Previous: "primary", Reason: inspect.SwitchFailure, By: inspect.SourceCluster, Relapses: 2, Unconfirmed: true,
		},
		Report: switchover.Report{
			Failures: 6, FailureAge: time.Second, Succeeded: true, SuccessAge: 3 * time.Second, Pinned: true,
			Checks: []switchover.Check{{Endpoint: 1<<32 - 1, Passing: true, PassingFor: time.Minute}, {Endpoint: 2}},
		},
	}
}

// replyWithServers also has the optional fields about servers.
func replyWithServers() *switchover.Message {
	m := switchoverReply()
	c, check := &m.Choice, &m.Report.Checks[1]
	m.Program, m.Entries, m.Report.Calls = 3, []switchover.ID{{Name: 4, Server: 5}, {Name: 6}}, 7
	c.Revision, c.Server, c.PreviousServer, c.Backers = 8, 9, 10, 11
	c.Origin, c.Deposed = switchover.ID{Name: 12, Server: 13}, []switchover.ID{{Name: 14, Server: 1<<32 - 1}}
	check.Server, check.Failures, check.Persistent = 15, 16, true
	return m
}

func TestSwitchoverRoundTrip(t *testing.T) {
	want := replyWithServers()
	b, err := AppendSwitchover(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	for _, appended := range []string{"", "\x00\x00a field of a later release"} {
		if got, _ := DecodeSwitchover(append(b, appended...)); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v; want %+v", got, want)
		}
	}
	released, _ := AppendSwitchover(nil, switchoverReply())
	if !bytes.HasPrefix(b, released) {
		t.Errorf("%x does not begin with the released fields %x", b, released)
	}
	for n := range b {
		if _, ok := DecodeSwitchover(b[:n]); ok && n != len(released) {
			t.Errorf("the first %d of %d bytes are accepted", n, len(b))
		}
	}
}

// A fleet may use one endpoint, and have checks of another one pass, for years.
func TestSwitchoverEncodesLongDurations(t *testing.T) {
	m, years := switchoverReply(), 5*365*24*time.Hour
	m.Age, m.Report.SuccessAge, m.Report.FailureAge, m.Report.Checks[0].PassingFor = years, years, years, years
	b, err := AppendSwitchover(nil, m)
	if err != nil {
		t.Fatal(err)
	}
	if got, ok := DecodeSwitchover(b); !ok || got.Age != years || got.Report.Checks[0].PassingFor != years {
		t.Errorf("got %+v", got)
	}
}

// Whatever is decoded can be encoded again, and does not make the state machine panic or stop
// sending.
func FuzzDecodeSwitchover(f *testing.F) {
	seed, _ := AppendSwitchover(nil, switchoverReply())
	f.Add(seed)
	seed, _ = AppendSwitchover(nil, replyWithServers())
	f.Add(seed)
	seed, _ = AppendSwitchover(nil, goldenSwitchovers()["announce-hosts"])
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		m, ok := DecodeSwitchover(b)
		if !ok {
			return
		}
		again, err := AppendSwitchover(nil, m)
		if got, _ := DecodeSwitchover(again); err != nil || !reflect.DeepEqual(got, m) {
			t.Fatalf("%+v became %+v: %v", m, got, err)
		}
		machine := switchover.New(0, switchover.Config{Self: "m0", Service: "db", Grace: time.Second, OneWay: true}, []switchover.Entry{{Name: "primary", Address: "a"}, {Name: "standby"}})
		machine.SetPeers(&switchover.Peers{Live: []string{"m1"}}, false)
		for now := time.Duration(0); now < 3*time.Second; now += switchover.Tick {
			machine.Deliver(now, m)
			machine.Succeeded(now)
			machine.Step(now, switchover.View{Prefer: "primary"})
			for _, out := range machine.TakeOutbox() {
				if _, err := AppendSwitchover(nil, &out.Message); err != nil {
					t.Fatalf("after %+v the member cannot send %+v: %v", m, out.Message, err)
				}
			}
		}
	})
}

// shortSwitchovers returns a message of each kind without the optional fields.
func shortSwitchovers() map[string]*switchover.Message {
	all := map[string]*switchover.Message{
		"join":  {Kind: switchover.Join, From: "m1", Service: "db", Choice: switchover.Choice{Active: "primary"}},
		"reply": switchoverReply(),
	}
	all["reply"].Report.Checks[0].Preferred = true
	for name, kind := range map[string]switchover.Kind{"announce": switchover.Announce, "poll": switchover.Poll} {
		m := switchoverReply()
		m.Kind, m.Report = kind, switchover.Report{}
		m.Choice.Unconfirmed = false
		all[name] = m
	}
	return all
}

func goldenSwitchovers() map[string]*switchover.Message {
	all := shortSwitchovers()
	all["reply-servers"] = replyWithServers()
	all["reply-served"] = replyWithServers()
	all["reply-served"].Report.Checks[1].Served = true
	for name, kind := range map[string]switchover.Kind{"recheck": switchover.Recheck, "announce-hosts": switchover.Announce, "announce-logins": switchover.Announce} {
		m := replyWithServers()
		m.Kind, m.Report = kind, switchover.Report{}
		all[name] = m
	}
	all["announce-hosts"].Hosts = []uint32{17, math.MaxUint32}
	all["announce-hosts"].Aliases = []switchover.Alias{{Server: 9, Host: 17}}
	all["announce-logins"].Logins = []switchover.Login{{Address: 5, Server: math.MaxUint32}}
	return all
}

func TestSwitchoverGolden(t *testing.T) {
	for name, m := range goldenSwitchovers() {
		b, err := AppendSwitchover(nil, m)
		if err != nil {
			t.Fatal(err)
		}
		wantGolden(t, "switchover/"+name, b)
		if decoded, _ := DecodeSwitchover(b); !reflect.DeepEqual(decoded, m) {
			t.Errorf("%s is decoded as %+v; want %+v", name, decoded, m)
		}
	}
}

// The reply has the longest names and hashes, and the counts and times of several years.
func TestSwitchoverReplyHasRoomForMaxEntries(t *testing.T) {
	const hash, count, years = math.MaxUint32, 1 << 30, 5 * 365 * 24 * time.Hour
	name, id := strings.Repeat("n", coord.MaxName), switchover.ID{Name: hash, Server: hash}
	check := switchover.Check{Endpoint: hash, Server: hash, Passing: true, PassingFor: years}
	m := &switchover.Message{
		Kind: switchover.Reply, From: strings.Repeat("m", MaxMember), Service: name, Age: years, Program: hash,
		Entries: slices.Repeat([]switchover.ID{id}, switchover.MaxEntries),
		Choice: switchover.Choice{
			Epoch: count, Active: name, Previous: name, Revision: count, Server: hash, PreviousServer: hash, Backers: count,
			Origin: id, Deposed: slices.Repeat([]switchover.ID{id}, switchover.MaxDeposed),
		},
		Report: switchover.Report{
			Failures: count, Calls: count, FailureAge: MaxSpan, SuccessAge: MaxSpan,
			Checks: slices.Repeat([]switchover.Check{check}, switchover.MaxEntries),
		},
	}
	b, err := AppendSwitchover(nil, m)
	if got, _ := DecodeSwitchover(b); !reflect.DeepEqual(got, m) {
		t.Errorf("got %+v, %v", got, err)
	}
}
