package gossip

import (
	"bytes"
	"encoding/binary"
	"log/slog"
	"reflect"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestNewcomerFollowsAtOnce checks that a process that starts during an incident has the cluster's
// advice for every restricted endpoint before its first call.
func TestNewcomerFollowsAtOnce(t *testing.T) {
	nettest.SkipUnderRace(t)
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 6, 4)
		f.until(t, "complete lists", 3*time.Minute, f.complete(6))
		f.until(t, "dimmed", 20*time.Second, func() bool {
			down := 0
			for _, ep := range f.eps {
				call(ep, false)
				if ep.Advice().AdmitRatio.Float() < .1 {
					down++
				}
			}
			return down == len(f.eps)
		})
		for range 60 { // 3 s, until every aggregator has reached that verdict
			for _, ep := range f.eps {
				call(ep, false)
			}
			time.Sleep(tick / 5)
		}
		m, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
			Cluster: "test", Bind: "10.0.0.99:7960", AllowPlaintext: true, Seeds: []string{"10.0.0.1:7960"}, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		f.members = append(f.members, m)
		s := upstream.Resolve(m, "payments")
		bad, other := s.Endpoint("eu"), s.Endpoint("us")
		began := time.Now()
		for i := range 4 * int(time.Second/tick) { // no gap when the driver takes over from the first advice
			if a := bad.Advice(); a.AdmitRatio == model.AdmitAll || a.Mode != inspect.RetryNone || a.Evidence.Aggregator == "" {
				t.Fatalf("%v after it has joined: %+v", time.Since(began), *a)
			}
			if i%8 == 0 { // low traffic, so that it follows the cluster's verdicts
				call(bad, false)
			}
			time.Sleep(tick / 4)
		}
		if a := other.Advice(); a.InForce() {
			t.Errorf("advice on an endpoint that nobody else knows: %+v", *a)
		}
	})
}

// TestVerdictsInState checks how a member reads a handover that is truncated at any point, and that
// the reader of overrides stops at their end.
func TestVerdictsInState(t *testing.T) {
	k, operators := operator(1)
	c := Config{Cluster: "test", Operators: operators, Logger: slog.New(slog.DiscardHandler)}
	var from cluster
	from.queue.NumNodes = func() int { return 1 }
	from.overrides = newOverrideSet(c, &from.queue)
	if _, err := from.overrides.accept(time.Now(), signed(t, k, anOrder(ForceOpen)), override.Gossiped); err != nil {
		t.Fatal(err)
	}
	row := wire.VerdictRow{Service: "payments", Endpoint: "eu", Program: wire.ProgramOf(defaultProgram())}
	restriction := member.Restriction{Service: row.Service, Endpoint: row.Endpoint}
	var verdicts [][]byte
	for _, name := range []string{"a", "b"} {
		origin := wire.Origin{Member: name, Incarnation: 1, Seq: 1}
		restriction.Verdicts = append(restriction.Verdicts, member.HandoverVerdict{Origin: origin, AsOf: clock.Now(), Row: &row})
		verdicts = append(verdicts, verdictsBy(t, name, 1, row))
	}
	from.restrictions.Store(&restrictionSnapshot{[]member.Restriction{restriction}})
	plain := from.overrides.state()
	from.incidents.add(&inspect.Incident{
		Version: 1, ID: "a/1", Member: "a", Service: "payments", Endpoint: "eu", Began: time.Unix(1e9, 0).UTC(), Ended: time.Unix(1e9+9, 0).UTC(),
	})
	state := from.appendHandover(bytes.Clone(plain))

	n, _ := binary.Uvarint(state[len(plain):])
	if rest := len(state) - len(plain); n <= uint64(rest) {
		t.Errorf("the end of the overrides looks like an override of %d bytes; %d follow", n, rest)
	}
	for cut := range len(state) + 1 {
		to := &delegate{inbox: make(chan *inbound, inboxSize), overrides: newOverrideSet(c, &from.queue), incidents: &incidents{}}
		to.MergeRemoteState(state[:cut], true)
		if got := len(to.overrides.active()); (got == 1) != (cut >= len(plain)) {
			t.Fatalf("%d orders from the first %d of %d bytes", got, cut, len(state))
		}
		if cut < len(state) {
			if len(to.incidents.all) > 0 {
				t.Fatalf("an incident from the first %d of %d bytes", cut, len(state))
			}
			continue
		}
		if got, want := to.incidents.list(), from.incidents.list(); !reflect.DeepEqual(got, want) {
			t.Errorf("incidents %+v, want %+v", got, want)
		}
		for i, want := range verdicts {
			if got := (<-to.inbox).data; !bytes.Equal(got[6:], want[6:]) { // apart from the age
				t.Errorf("verdict %d has changed on its way", i)
			}
		}
	}
}
