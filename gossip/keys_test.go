package gossip

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/keychain"
	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

var (
	oldKey, newKey = bytes.Repeat([]byte("o"), 32), bytes.Repeat([]byte("n"), 16)
	onlyOld        = [][]byte{oldKey}
	onlyNew        = [][]byte{newKey}
	towardsNew     = [][]byte{newKey, oldKey}
	towardsOld     = [][]byte{oldKey, newKey}
)

// keysMeet waits until every member sees every other one and, if a key is given, encrypts with it.
func keysMeet(t testing.TB, what string, key []byte, all ...*hooked) {
	t.Helper()
	clustertest.Poll(t, what, func() bool {
		for _, m := range all {
			if len(m.Members()) != len(all) || key != nil && m.Health().Key != hexOf(key) {
				return false
			}
		}
		return true
	})
}

func hexOf(key []byte) string {
	return keychain.New("test", [][]byte{key}, roster.New("self"), slog.New(slog.DiscardHandler)).Current()
}

// replaceAll restarts the members one by one with other keys. No member may miss another one
// meanwhile.
func replaceAll(t testing.TB, fleet []*hooked, keys [][]byte) {
	t.Helper()
	for i, m := range fleet {
		var seeds []string
		for _, other := range slices.Concat(fleet[:i], fleet[i+1:]) {
			seeds = append(seeds, other.Addr())
		}
		if err := m.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		fleet[i] = join(t, Config{Keys: keys, Seeds: seeds})
		if n := len(fleet[i].Members()); n < 2 {
			t.Errorf("member %d has found nobody when Join returns: %s", i, fleet[i].Health().Reason)
		}
		keysMeet(t, "everybody to see everybody", nil, fleet...)
		for _, m := range fleet {
			if h := diagnostics.Of(m).Health(); h.Missing > 0 || h.DecryptFailures > 0 {
				t.Errorf("after member %d: %d missing, %d packets not decrypted\n%s", i, h.Missing, h.DecryptFailures, m.log)
			}
		}
	}
}

// TestKeyReplaced checks that one rolling restart brings a new key into use, that the same way
// leads back, and that the next restart can drop the old key.
func TestKeyReplaced(t *testing.T) {
	t.Parallel()
	nettest.InBubble(t, keyReplaced)
}

func keyReplaced(t testing.TB) {
	first := join(t, Config{Keys: onlyOld})
	fleet := []*hooked{first, join(t, Config{Keys: onlyOld, Seeds: []string{first.Addr()}}), join(t, Config{Keys: onlyOld, Seeds: []string{first.Addr()}})}
	keysMeet(t, "a fleet with the old key", oldKey, fleet...)

	replaceAll(t, fleet, towardsNew)
	keysMeet(t, "the new key in use", newKey, fleet...)
	if n := fleet[0].log.count("encrypts with another of its keys"); n != 2 {
		t.Errorf("%d lines tell of the key in use, want 2: the old one, then the new one\n%s", n, fleet[0].log)
	}
	replaceAll(t, fleet, towardsOld)
	keysMeet(t, "the old key in use again", oldKey, fleet...)
	replaceAll(t, fleet, towardsNew)
	keysMeet(t, "the new key in use", newKey, fleet...)
	replaceAll(t, fleet, onlyNew)
	keysMeet(t, "the new key alone", newKey, fleet...)
}

// TestSetKeysRotates checks that a running fleet goes from one key to another although its members get
// the new key one after the other and none is ever given both, and that the old key is dropped.
func TestSetKeysRotates(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testSetKeysRotates)
}

func testSetKeysRotates(t testing.TB) {
	fleet := []*hooked{join(t, Config{Keys: onlyOld})}
	for range 2 {
		fleet = append(fleet, join(t, Config{Keys: onlyOld, Seeds: []string{fleet[0].Addr()}}))
	}
	keysMeet(t, "a fleet with the old key", oldKey, fleet...)
	for i, m := range fleet {
		if err := m.SetKeys(onlyNew); err != nil {
			t.Fatal(err)
		}
		if i == 1 { // it knows both keys, whichever of them the fleet is using
			fleet = append(fleet, join(t, Config{Keys: onlyOld, Seeds: []string{fleet[2].Addr()}}))
			keysMeet(t, "a newcomer with the old key", nil, fleet...)
		}
	}
	if err := fleet[3].SetKeys(onlyNew); err != nil {
		t.Fatal(err)
	}
	keysMeet(t, "the new key in use", newKey, fleet...)
	late := join(t, Config{Keys: onlyNew, Seeds: []string{fleet[0].Addr()}})
	keysMeet(t, "a newcomer with the new key", newKey, append(fleet, late)...)
	for _, m := range fleet {
		if h := diagnostics.Of(m).Health(); h.Missing > 0 || h.DecryptFailures > 0 {
			t.Errorf("%d missing, %d packets not decrypted\n%s", h.Missing, h.DecryptFailures, m.log)
		}
	}
}

// TestSetKeysRefuses checks what cannot be set while a member runs.
func TestSetKeysRefuses(t *testing.T) {
	open, sealed := join(t, Config{}), join(t, Config{Keys: onlyOld})
	for _, test := range []struct {
		m    *hooked
		keys [][]byte
		want string
	}{
		{open, nil, ""},
		{open, onlyNew, "started without any"},
		{sealed, nil, "cannot be removed"},
		{sealed, [][]byte{newKey, newKey[1:]}, "Keys[1] is 15 bytes long"},
		{sealed, onlyOld, ""},
	} {
		err := test.m.SetKeys(test.keys)
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%d keys: %v, want %q", len(test.keys), err, test.want)
		}
	}
	if err := (*Cluster)(nil).SetKeys(onlyNew); err != nil {
		t.Errorf("without a cluster: %v", err)
	}
}

// released is a member of an older release, which does not publish fingerprints of its keys.
type released struct{ *memberlist.Memberlist }

func (released) NodeMeta(int) []byte             { return roster.Meta{Zone: "z"}.Encode() }
func (released) NotifyMsg([]byte)                {}
func (released) GetBroadcasts(int, int) [][]byte { return nil }
func (released) LocalState(bool) []byte          { return nil }
func (released) MergeRemoteState([]byte, bool)   {}

func joinReleased(t testing.TB, key []byte) released {
	t.Helper()
	c := memberlist.DefaultLocalConfig()
	c.Name, c.Label, c.SecretKey = monitor.NewName(), "test", key
	c.BindAddr = "127.0.0.1"
	c.AdvertiseAddr = "127.0.0.1"
	c.Delegate = released{}
	c.DelegateProtocolMin, c.DelegateProtocolMax, c.DelegateProtocolVersion = 1, 1, 1
	c.Logger = slog.NewLogLogger(slog.DiscardHandler, 0)
	transport, port, err := network.Open(t.Context(), c.BindAddr, 0, c.Logger)
	if err != nil {
		t.Fatal(err)
	}
	c.Transport, c.BindPort, c.AdvertisePort = transport, port, port
	m, err := memberlist.Create(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Shutdown(); err != nil {
			t.Error(err)
		}
	})
	return released{m}
}

// TestKeyOfReleasedMember checks that members use the key with which a member of an earlier release
// is seen to encrypt, whichever side joins the other.
func TestKeyOfReleasedMember(t *testing.T) {
	t.Parallel()
	t.Run("has the first key", func(t *testing.T) {
		t.Parallel()
		nettest.SkipUnderRace(t)
		nettest.OnLoopback(t, func(t testing.TB) {
			there := joinReleased(t, newKey)
			a := join(t, Config{Keys: towardsNew, Seeds: []string{there.LocalNode().Address()}})
			if n := len(a.Members()); n != 2 {
				t.Errorf("%d members when Join returns: %s", n, a.Health().Reason)
			}
			clustertest.Poll(t, "the new key in use", func() bool { return a.Health().Key == hexOf(newKey) })
		})
	})
	t.Run("joined", func(t *testing.T) {
		t.Parallel()
		nettest.SkipUnderRace(t)
		nettest.OnLoopback(t, func(t testing.TB) {
			there := joinReleased(t, oldKey)
			a := join(t, Config{Keys: towardsNew, Seeds: []string{there.LocalNode().Address()}})
			if n := len(a.Members()); n != 2 {
				t.Errorf("%d members when Join returns: %s", n, a.Health().Reason)
			}
			b := join(t, Config{Keys: towardsNew, Seeds: []string{a.Addr()}})
			withReleased(t, there, a, b)
		})
	})
	t.Run("joins", func(t *testing.T) {
		t.Parallel()
		nettest.OnLoopback(t, func(t testing.TB) {
			a := join(t, Config{Keys: towardsNew})
			b := join(t, Config{Keys: towardsNew, Seeds: []string{a.Addr()}})
			keysMeet(t, "the new key in use", newKey, a, b)
			there := joinReleased(t, oldKey)
			if _, err := there.Join([]string{a.Addr()}); err == nil {
				t.Error("it has read an answer that the new key encrypts")
			}
			clustertest.Poll(t, "an answer by the old key", func() bool { // members of that release ask every few seconds
				_, err := there.Join([]string{a.Addr()})
				return err == nil
			})
			withReleased(t, there, a, b)
		})
	})
}

// withReleased waits until all members see each other with the old key in use, and then, when the
// released member has gone, until the new key is in use.
func withReleased(t testing.TB, there released, a, b *hooked) {
	t.Helper()
	clustertest.Poll(t, "three members and the old key", func() bool {
		return there.NumMembers() == 3 && len(a.Members()) == 3 && len(b.Members()) == 3 &&
			a.Health().Key == hexOf(oldKey) && b.Health().Key == hexOf(oldKey)
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	deadline, _ := ctx.Deadline()
	if err := there.Leave(time.Until(deadline)); err != nil {
		t.Fatal(err)
	}
	keysMeet(t, "the new key in use", newKey, a, b)
}
