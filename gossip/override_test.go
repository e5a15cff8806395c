package gossip

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func operator(n byte) (ed25519.PrivateKey, []ed25519.PublicKey) {
	k := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	return k, []ed25519.PublicKey{k.Public().(ed25519.PublicKey)}
}

func anOrder(kind inspect.OverrideKind) Override {
	now := time.Now()
	return Override{
		Kind: kind, Service: "payments", Endpoint: "eu", Author: "ada", Reason: "the deploy went wrong",
		Issued: now, Expires: now.Add(time.Hour),
	}
}

func signed(t testing.TB, k ed25519.PrivateKey, o Override) []byte {
	t.Helper()
	b, err := SignOverride(k, "test", o)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// orderedBy returns an override as a sender without an operator's key would send it.
func orderedBy(t testing.TB, who string) [][]byte {
	k, _ := operator(66)
	o := anOrder(ForceOpen)
	o.Author = who
	return [][]byte{wire.AppendOverride(nil, signed(t, k, o))}
}

// TestOverrideReachesAll places an override at one member. It must be in force at all members,
// including one that joins later, until it is revoked at another member.
func TestOverrideReachesAll(t *testing.T) {
	t.Parallel()
	nettest.InBubble(t, overrideReachesAll)
}

func overrideReachesAll(t testing.TB) {
	k, operators := operator(1)
	first := join(t, Config{Operators: operators})
	c := Config{Operators: operators, Seeds: []string{first.Addr()}, RequireSeeds: true}
	second := join(t, c)
	first.waitMembers(t, 2)
	eu := func(m *hooked) *model.Advice { return upstream.Resolve(m, "payments").Endpoint("eu").Advice() }
	eu(first)
	eu(second)

	o, err := first.PlaceOverride(signed(t, k, anOrder(ForceOpen)))
	if err != nil {
		t.Fatal(err)
	}
	third := join(t, c)
	eu(third)
	all := []*hooked{first, second, third}
	clustertest.Poll(t, "the order to be in force", func() bool {
		for _, m := range all {
			if a := eu(m); a.AdmitRatio != 0 || a.Mode != inspect.RetryNone || a.Source != inspect.SourceOperator || a.Override.ID != o.ID {
				return false
			}
		}
		return true
	})
	for _, m := range all {
		if us := upstream.Resolve(m, "payments").Endpoint("us").Advice(); us.InForce() {
			t.Errorf("of the other endpoint: %+v", us)
		}
		if x := m.Overrides(); len(x) != 1 || x[0].Author != "ada" || diagnostics.Of(m).Health().Overrides != 1 {
			t.Errorf("%+v", x)
		}
		if e := diagnostics.Of(m).Endpoints()[0]; e.DecidedBy != "operator" || e.Override == nil || e.Override.Reason != o.Reason {
			t.Errorf("%+v", e)
		}
		if m.log.count("an operator has placed an override") != 1 {
			t.Errorf("logged:\n%s", m.log)
		}
	}
	if _, err := third.PlaceOverride(signed(t, k, o.Revocation("bob", "all is well", time.Now()))); err != nil {
		t.Fatal(err)
	}
	clustertest.Poll(t, "the order to be over", func() bool {
		for _, m := range all {
			if a := eu(m); a.InForce() || a.AdmitRatio != model.AdmitAll || len(m.Overrides()) != 0 {
				return false
			}
		}
		return true
	})
}

// TestSetOperators checks that a running member applies the overrides of a new operator, and no
// longer those of a removed one.
func TestSetOperators(t *testing.T) {
	t.Parallel()
	nettest.InBubble(t, operatorsSetAnew)
}

func operatorsSetAnew(t testing.TB) {
	was, formerly := operator(1)
	is, operators := operator(2)
	m := join(t, Config{Operators: formerly})
	ep := upstream.Resolve(m, "payments").Endpoint("eu")
	phi := func(want model.Ratio) func() bool { return func() bool { return ep.Advice().AdmitRatio == want } }
	if _, err := m.PlaceOverride(signed(t, was, anOrder(ForceOpen))); err != nil {
		t.Fatal(err)
	}
	clustertest.Poll(t, "the order to be in force", phi(0))
	if err := m.SetOperators(operators); err != nil {
		t.Fatal(err)
	}
	clustertest.Poll(t, "the order to be over", phi(model.AdmitAll))
	var refused *OverrideError
	if _, err := m.PlaceOverride(signed(t, was, anOrder(ForceOpen))); !errors.As(err, &refused) || refused.Refusal != "unknown-key" {
		t.Errorf("an order of the former operator: %v", err)
	}
	if _, err := m.PlaceOverride(signed(t, is, anOrder(ForceOpen))); err != nil {
		t.Errorf("an order of the new operator: %v", err)
	}
	var fault *ConfigError
	if err := m.SetOperators([]ed25519.PublicKey{operators[0][1:]}); !errors.As(err, &fault) || fault.Field != "Operators[0]" {
		t.Errorf("a key that is too short: %v", err)
	}
}

// TestStolenKey checks that an attacker with the gossip key but no operator's key can send messages
// to members, but can neither place nor replay an override.
func TestStolenKey(t *testing.T) {
	nettest.OnLoopback(t, testStolenKey)
}

func testStolenKey(t testing.TB) {
	key := bytes.Repeat([]byte{7}, 32)
	k, operators := operator(1)
	victim := join(t, Config{Operators: operators, Keys: [][]byte{key}})
	thiefs, _ := operator(66)
	thief := join(t, Config{Operators: []ed25519.PublicKey{thiefs.Public().(ed25519.PublicKey)}, Keys: [][]byte{key}, Seeds: []string{victim.Addr()}, RequireSeeds: true})
	victim.waitMembers(t, 2)
	eu := upstream.Resolve(victim, "payments").Endpoint("eu")

	revoked := anOrder(ForceOpen)
	revoked.ID, revoked.Version = override.NewID(), 1
	before := signed(t, k, revoked)
	if _, err := victim.PlaceOverride(signed(t, k, revoked.Revocation("bob", "all is well", time.Now()))); err != nil {
		t.Fatal(err)
	}
	altered := signed(t, k, anOrder(ForceOpen))
	altered[len(altered)-12]++ // a byte of the reason
	old := anOrder(ForceOpen)
	old.Issued, old.Expires = time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)
	want := map[override.Refusal]uint64{override.UnknownKey: 2, override.BadSignature: 1, override.Superseded: 1, override.Expired: 1}
	to := victim.ml.Load().LocalNode()
	for _, x := range [][]byte{signed(t, thiefs, anOrder(ForceOpen)), altered, before, signed(t, k, old)} {
		msg := wire.AppendOverride(nil, x)
		if err := thief.send(memberlist.Address{Addr: to.Address(), Name: to.Name}, msg); err != nil {
			t.Fatal(err)
		}
	}
	var refused *OverrideError
	if _, err := victim.PlaceOverride(signed(t, thiefs, anOrder(Freeze))); !errors.As(err, &refused) || refused.Refusal != "unknown-key" {
		t.Errorf("placed: %v", err)
	}
	clustertest.Poll(t, "the refusals", func() bool {
		h := diagnostics.Of(victim).Health()
		for r, n := range want {
			if h.OverridesRefused[r.String()] < n {
				return false
			}
		}
		return true
	})
	if h := diagnostics.Of(victim).Health(); h.Overrides != 0 || len(victim.Overrides()) != 0 || eu.Advice().InForce() {
		t.Errorf("in force: %+v, %+v", victim.Overrides(), eu.Advice())
	}
}

// TestUnknownKindsAreNotApplied checks that an override of a kind from a later version is logged
// and changes nothing.
func TestUnknownKindsAreNotApplied(t *testing.T) {
	k, operators := operator(1)
	m := join(t, Config{Operators: operators})
	eu := upstream.Resolve(m, "payments").Endpoint("eu")
	for _, x := range [][]byte{laterOrder(t, k, 200), signed(t, k, anOrder(RetriesOff))} {
		if _, err := m.PlaceOverride(x); err != nil {
			t.Fatal(err)
		}
	}
	clustertest.Poll(t, "the order that is known", func() bool { return eu.Advice().RetryMode() == inspect.RetryNone })
	all := m.Overrides()
	if len(all) != 2 || all[0].Kind.Known() == all[1].Kind.Known() || diagnostics.Of(m).Health().Overrides != 1 {
		t.Errorf("%+v, and %d obeyed", all, diagnostics.Of(m).Health().Overrides)
	}
	if a := eu.Advice(); a.InForce() || a.Frozen || a.Routing != nil {
		t.Errorf("in force: %+v", a)
	}
	if m.log.count("does not obey it") != 1 || m.log.count("an operator has placed an override") != 1 {
		t.Errorf("logged:\n%s", m.log)
	}
}

// laterOrder returns an override as a later release would sign it, with one more field.
func laterOrder(t testing.TB, k ed25519.PrivateKey, kind inspect.OverrideKind) []byte {
	t.Helper()
	o := anOrder(kind)
	o.ID, o.Version = override.NewID(), 1
	order, err := wire.AppendOverrideBody(nil, &o)
	if err != nil {
		t.Fatal(err)
	}
	return override.Sealed(k, "test", append(order, 42))
}

// TestExpiry checks that an override ends when it expires.
func TestExpiry(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testExpiry)
}

func testExpiry(t testing.TB) {
	k, operators := operator(1)
	m := join(t, Config{Operators: operators})
	eu := upstream.Resolve(m, "payments").Endpoint("eu")
	o := anOrder(RetriesOff)
	o.Issued, o.Expires = time.Now().Add(-time.Hour), time.Now().Add(2*time.Second)
	if _, err := m.PlaceOverride(signed(t, k, o)); err != nil {
		t.Fatal(err)
	}
	clustertest.Poll(t, "it to be in force", func() bool { return eu.Advice().RetryMode() == inspect.RetryNone })
	clustertest.Poll(t, "it to be over", func() bool { return eu.Advice().RetryMode() == inspect.RetryAll })
	if m.log.count("has expired") != 1 {
		t.Errorf("logged:\n%s", m.log)
	}
}

// TestState checks that the state which members exchange when one joins is bounded, and that a part
// of it, or anything else, is read as far as possible.
func TestState(t *testing.T) {
	k, operators := operator(1)
	d := bench(t)
	d.c.overrides = newOverrideSet(Config{Cluster: "test", Operators: operators, Logger: d.c.cfg.Logger}, &d.c.queue)
	from := newOverrideSet(Config{Cluster: "test", Operators: operators, Logger: d.c.cfg.Logger}, &d.c.queue)
	now := time.Now()
	for range 3 {
		if _, err := from.accept(now, signed(t, k, anOrder(Freeze)), override.Gossiped); err != nil {
			t.Fatal(err)
		}
	}
	state := from.state()
	for i := range state {
		d.c.overrides.merge(now, state[:i])
		d.c.overrides.merge(now, append([]byte{stateVersion, 0xff}, state[:i]...))
	}
	d.c.overrides.merge(now, append([]byte{stateVersion + 1}, state[1:]...))
	if n := len(d.c.overrides.active()); n != 2 {
		t.Errorf("%d orders of what was cut off before the third", n)
	}
	if d.c.overrides.merge(now, state); len(d.c.overrides.active()) != 3 {
		t.Errorf("%d orders", len(d.c.overrides.active()))
	}
	if d.c.overrides.queue.NumQueued() != 1 || d.c.queue.NumQueued() != 1+3 { // each has its anchor
		t.Error("what a joiner hears of old it tells like something new")
	}
}

// TestForgedState checks that a state is read only up to the first forged override, so that it
// cannot make a member verify many signatures.
func TestForgedState(t *testing.T) {
	k, operators := operator(1)
	c := Config{Cluster: "test", Operators: operators, Logger: slog.New(slog.DiscardHandler)}
	var casts memberlist.TransmitLimitedQueue
	casts.NumNodes = func() int { return 1 }
	o := newOverrideSet(c, &casts)
	state := []byte{stateVersion}
	for i := range 4 {
		x := signed(t, k, anOrder(Freeze))
		if i > 0 {
			x[len(x)-12]++ // a byte of the reason
		}
		state = append(binary.AppendUvarint(state, uint64(len(x))), x...)
	}
	rest := o.merge(time.Now(), append(binary.AppendUvarint(state, endOfOverrides), "verdicts"...))
	if n := o.store.Refused()[override.BadSignature]; n != 1 || len(o.active()) != 1 || rest != nil {
		t.Errorf("%d signatures were found to be wrong, %d orders are in force, and %q is read", n, len(o.active()), rest)
	}
}

// TestOverridesDuringFlood has a holder of the gossip key send far more forged overrides than
// members may verify. A genuine override must still be accepted, and reach all members within
// seconds.
func TestOverridesDuringFlood(t *testing.T) {
	testenv.ParallelCPUBound(t)
	n := min(size(t), 5)
	virtualtime.Test(t, func(t *testing.T) {
		k, operators := operator(1)
		f := launch(t, n, 6)
		for _, m := range f.members {
			if err := m.SetOperators(operators); err != nil {
				t.Fatal(err)
			}
		}
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		forged := signed(t, k, anOrder(ForceOpen))
		forged[len(forged)-12]++ // a byte of the reason
		ctx, end := context.WithCancel(t.Context())
		var flood sync.WaitGroup
		defer flood.Wait()
		defer end()
		flood.Go(func() {
			for sleep(ctx, time.Millisecond) {
				for _, m := range f.members {
					m.delegate.NotifyMsg(wire.AppendOverride(nil, forged))
				}
			}
		})
		time.Sleep(time.Second)
		o, err := f.members[0].PlaceOverride(signed(t, k, anOrder(ForceOpen)))
		if err != nil {
			t.Fatal(err)
		}
		have := func(want int) func() bool {
			return func() bool {
				return !slices.ContainsFunc(f.members, func(m *opened) bool { return len(m.Overrides()) != want })
			}
		}
		f.until(t, "order everywhere", 30*time.Second, have(1))
		if _, err := f.members[n-1].PlaceOverride(signed(t, k, o.Revocation("bob", "all is well", time.Now()))); err != nil {
			t.Fatal(err)
		}
		f.until(t, "revocation everywhere", 30*time.Second, have(0))
	})
}

// TestFreeze checks that a freeze keeps what is in force, whatever the cluster decides, and that a
// member which joins later freezes the first advice that it receives.
func TestFreeze(t *testing.T) {
	k, operators := operator(1)
	d := bench(t)
	d.c.overrides = newOverrideSet(Config{Cluster: "test", Operators: operators, Logger: d.c.cfg.Logger}, &d.c.queue)
	ep := upstream.Resolve(&Cluster{d.c}, "payments").Endpoint("eu")
	now := clock.Now()
	d.tick(now)
	s := d.used.Get("payments")
	u := s.endpoints.Get("eu")
	said := func(phi float64) {
		d.advise(now, u, &model.Advice{AdmitRatio: model.RatioOf(phi), FreshVerdicts: 3, Source: inspect.SourceCluster, Mode: inspect.RetryNone})
	}
	if _, err := d.c.overrides.accept(time.Now(), signed(t, k, anOrder(Freeze)), override.Gossiped); err != nil {
		t.Fatal(err)
	}
	d.enforceAll(now)
	if a := ep.Advice(); a.InForce() {
		t.Errorf("it froze what it does not know: %+v", a)
	}
	said(.5)
	tag := ep.Advice().Tag
	said(.25)
	said(1)
	if a := ep.Advice(); a.AdmitRatio != model.RatioOf(.5) || a.Source != inspect.SourceOperator || a.Tag != tag {
		t.Errorf("%+v", a)
	}
	later := anOrder(ForceClosed)
	later.Issued = later.Issued.Add(time.Second)
	if _, err := d.c.overrides.accept(time.Now(), signed(t, k, later), override.Gossiped); err != nil {
		t.Fatal(err)
	}
	d.enforceAll(now)
	if a := ep.Advice(); a.AdmitRatio != model.AdmitAll || a.Mode != inspect.RetryAll || a.Source != inspect.SourceOperator {
		t.Errorf("issued later: %+v", a)
	}
	if d.c.overrides.expire(time.Now().Add(2 * time.Hour)); len(d.c.overrides.active()) != 0 {
		t.Fatal("in force for ever")
	}
	said(.125)
	if a := ep.Advice(); a.AdmitRatio != model.RatioOf(.125) || a.Source != inspect.SourceCluster || a.Override != nil {
		t.Errorf("afterwards: %+v", a)
	}
}

// TestOverridesEndWithTheCluster checks that local rules are in force after Close, also for an
// endpoint that was never used before, and for one that is made later.
func TestOverridesEndWithTheCluster(t *testing.T) {
	k, operators := operator(1)
	m := join(t, Config{Operators: operators})
	o := anOrder(ForceOpen)
	o.Endpoint = ""
	if _, err := m.PlaceOverride(signed(t, k, o)); err != nil {
		t.Fatal(err)
	}
	svc := upstream.Resolve(m, "payments")
	eu := svc.Endpoint("eu")
	if eu.Advice().AdmitRatio != 0 {
		t.Errorf("begins with %+v", eu.Advice())
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	for _, e := range []*upstream.Endpoint{eu, svc.Endpoint("us")} {
		if a := e.Advice(); a.InForce() || a.AdmitRatio != model.AdmitAll || a.Override != nil {
			t.Errorf("%s: %+v", e.Name(), a)
		}
	}
	if _, err := m.PlaceOverride(signed(t, k, anOrder(Freeze))); err == nil {
		t.Error("a closed cluster takes orders")
	}
}

// TestRefusalsAreDocumented checks that the comment on OverrideError lists all refusals.
func TestRefusalsAreDocumented(t *testing.T) {
	source, err := os.ReadFile("override.go")
	if err != nil {
		t.Fatal(err)
	}
	for r := range override.Refusal(override.NumRefusals) {
		_, why, _ := strings.Cut((&override.Error{Refusal: r}).Error(), ": ")
		if line := fmt.Sprintf("//\t%-14s %s\n", r, why); !strings.Contains(string(source), line) {
			t.Errorf("there is no line %q", line)
		}
	}
}

// TestConflictingOverrides places two contradictory overrides in the same second. The log must name
// the one that applies, whichever arrives first.
func TestConflictingOverrides(t *testing.T) {
	k, operators := operator(1)
	stops, opens := anOrder(ForceOpen), anOrder(ForceClosed)
	stops.ID, stops.Version, stops.Author = strings.Repeat("1", 32), 1, "ada"
	opens.ID, opens.Version, opens.Author, opens.Issued, opens.Expires = strings.Repeat("2", 32), 1, "bob", stops.Issued, stops.Expires
	for says, all := range map[string][]Override{
		"overrules=\"[" + stops.ID + " (ada)]\"":    {stops, opens},
		"overruled_by=\"[" + opens.ID + " (bob)]\"": {opens, stops},
	} {
		m := join(t, Config{Operators: operators})
		for _, o := range all {
			if _, err := m.PlaceOverride(signed(t, k, o)); err != nil {
				t.Fatal(err)
			}
		}
		if m.log.count(says) != 1 {
			t.Errorf("want %s in:\n%s", says, m.log)
		}
	}
}
