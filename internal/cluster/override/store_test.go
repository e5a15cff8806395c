package override

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

var now = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// key returns the n-th test key.
func key(n byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
}

func public(n byte) ed25519.PublicKey { return key(n).Public().(ed25519.PublicKey) }

func order() inspect.Override {
	return inspect.Override{
		Kind: inspect.ForceOpen, Service: "payments", Endpoint: "eu", Author: "ada", Reason: "deploy gone wrong",
		Issued: now, Expires: now.Add(time.Hour),
	}
}

func sign(t testing.TB, k ed25519.PrivateKey, o inspect.Override) []byte {
	t.Helper()
	b, err := Sign(k, "shop", o)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func is(err error, r Refusal) bool {
	var e *Error
	return errors.As(err, &e) && e.Refusal == r
}

// TestPlacedLate places an override at a member whose clock is ahead of the operator's. It is
// refused, so no other member may get it from there. An expired override that comes from a member
// is kept for those that join.
func TestPlacedLate(t *testing.T) {
	b := NewStore("shop", []ed25519.PublicKey{public(1)})
	short := order()
	short.Expires = now.Add(time.Minute)
	signed, late := sign(t, key(1), short), now.Add(90*time.Second)
	if _, _, err := b.Accept(late, signed, Placed); !is(err, Expired) || len(b.Signed()) != 0 {
		t.Errorf("%v, and it holds %d orders", err, len(b.Signed()))
	}
	if _, _, err := b.Take(late, signed); !is(err, Expired) || len(b.Signed()) != 1 {
		t.Errorf("from a member: %v, and it holds %d orders", err, len(b.Signed()))
	}
	if _, _, err := b.Accept(now, sign(t, key(1), order()), Placed); err != nil {
		t.Error(err)
	}
	if n := b.Refused()[Expired]; n != 2 {
		t.Errorf("%d are counted", n)
	}
}

func TestTaken(t *testing.T) {
	b := NewStore("shop", []ed25519.PublicKey{public(1), public(2)})
	o, isNew, err := b.Take(now, sign(t, key(2), order()))
	if err != nil || !isNew {
		t.Fatal(isNew, err)
	}
	want := order()
	id := idOf(public(2))
	want.ID, want.Version, want.Key = o.ID, 1, hex.EncodeToString(id[:])
	if len(o.ID) != 32 || !reflect.DeepEqual(*o, want) {
		t.Errorf("took %+v", *o)
	}
	if all := b.Active(now); len(all) != 1 || all[0] != o {
		t.Errorf("active %v", all)
	}
}

// TestRefused checks that an override which is not properly signed, or not valid at this time,
// changes nothing and is counted.
func TestRefused(t *testing.T) {
	altered := sign(t, key(1), order())
	altered[len(altered)-12] ^= 1 // a byte of the reason
	old, early, long := order(), order(), order()
	old.Issued, old.Expires = now.Add(-2*time.Hour), now
	early.Issued = now.Add(Skew + time.Second)
	elsewhere, err := Sign(key(1), "another", order())
	if err != nil {
		t.Fatal(err)
	}
	unsigned := sign(t, key(1), order())
	clear(unsigned[keyIDSize:overhead])
	for _, tc := range []struct {
		what   string
		signed []byte
		want   Refusal
	}{
		{"nothing", nil, Malformed},
		{"no order", altered[:overhead], Malformed},
		{"too large", make([]byte, MaxSigned+1), Malformed},
		{"unsigned", unsigned, BadSignature},
		{"altered", altered, BadSignature},
		{"of another cluster", elsewhere, BadSignature},
		{"another's key", sign(t, key(9), order()), UnknownKey},
		{"expired", sign(t, key(1), old), Expired},
		{"from the future", sign(t, key(1), early), FromFuture},
	} {
		b := NewStore("shop", []ed25519.PublicKey{public(1)})
		o, _, err := b.Take(now, tc.signed)
		if o != nil && err == nil || !is(err, tc.want) {
			t.Errorf("%s: %v, want %v", tc.what, err, tc.want)
		}
		if n := b.Refused(); n[tc.want] != 1 || len(b.Active(now)) != 0 {
			t.Errorf("%s: counted %v; %d are active", tc.what, n, len(b.Active(now)))
		}
	}
	if _, _, err := NewStore("shop", nil).Take(now, sign(t, key(1), order())); !is(err, NoOperators) {
		t.Errorf("without operators: %v", err)
	}
	long.Expires = now.Add(MaxLife + time.Second)
	if _, err := Sign(key(1), "shop", long); err == nil {
		t.Error("signed an override for more than a day")
	}
	b := NewStore("shop", []ed25519.PublicKey{public(1)})
	if _, _, err := b.Take(now, forced(t, key(1), long)); !is(err, TooLong) {
		t.Errorf("for over a day: %v", err)
	}
	for i := range MaxHeld + 1 {
		o := order()
		o.Service = fmt.Sprint("service-", i)
		if _, _, err := b.Take(now, sign(t, key(1), o)); (err != nil) != (i == MaxHeld) {
			t.Fatalf("number %d: %v", i, err)
		}
	}
	if b.Refused()[Full] != 1 {
		t.Errorf("counted %v", b.Refused())
	}
}

// TestEveryByteIsSigned checks that the signature is wrong if any byte has changed.
func TestEveryByteIsSigned(t *testing.T) {
	b := NewStore("shop", []ed25519.PublicKey{public(1)})
	signed := sign(t, key(1), order())
	for i := range signed {
		x := bytes.Clone(signed)
		x[i] ^= 1 << random.N(8)
		if _, _, err := b.Take(now, x); err == nil {
			t.Fatalf("byte %d of %d may be altered", i, len(signed))
		}
	}
	if _, _, err := b.Take(now, signed); err != nil {
		t.Error(err)
	}
}

// TestRevoked checks that a revocation ends an override even if it arrives first, and for as
// long as any version of the override could be in force. That includes a shorter later version,
// and a member that joins and learns the overrides from others.
func TestRevoked(t *testing.T) {
	o := order()
	o.ID, o.Version, o.Expires = NewID(), 1, now.Add(MaxLife)
	short := o
	short.Version, short.Expires = 2, now.Add(time.Minute)
	keys := []ed25519.PublicKey{public(1), public(2)}
	first, ends := sign(t, key(1), o), sign(t, key(2), short)
	for _, last := range [][]byte{ends, sign(t, key(2), o.Revocation("bob", "all is well", now.Add(time.Minute)))} {
		for _, seq := range [][][]byte{{first, last}, {last}} {
			b := NewStore("shop", keys)
			for _, x := range seq {
				if _, isNew, err := b.Take(now.Add(time.Minute-1), x); !isNew || err != nil {
					t.Fatal(isNew, err)
				}
			}
			for _, at := range []time.Duration{time.Minute, time.Hour, MaxLife - 1, MaxLife, MaxLife + Skew, 2 * MaxLife} {
				at := now.Add(at)
				joiner := NewStore("shop", keys)
				for _, x := range b.Signed() {
					_, _, _ = joiner.Take(at, x)
				}
				for _, b := range []*Store{b, joiner} {
					b.Forget(at)
					if _, _, err := b.Take(at, first); !is(err, Superseded) && !is(err, Expired) {
						t.Errorf("replayed after %v: %v", at.Sub(now), err)
					}
					if len(b.Active(at)) != 0 {
						t.Fatalf("in force after %v", at.Sub(now))
					}
				}
			}
			if b.Refused()[Superseded] == 0 {
				t.Error("a replay was not counted")
			}
			if b.Forget(now.Add(2*MaxLife + 2*Skew)); len(b.held) != 0 {
				t.Error("kept for ever")
			}
		}
	}
	hurried := o.Revocation("bob", "all is well", now)
	hurried.Expires = now.Add(time.Minute)
	if _, err := Sign(key(1), "shop", hurried); err == nil {
		t.Error("signed a revocation that ends before what it revokes may")
	}
	if b := NewStore("shop", keys); !is(second(b.Take(now, forcedAs(t, key(1), hurried))), Malformed) {
		t.Error("took a revocation that ends before what it revokes may")
	}
	o.Version = math.MaxUint64
	if r := o.Revocation("bob", "", now); r.Version != math.MaxUint64 {
		t.Errorf("version %d follows the last", r.Version)
	}
	if _, err := Sign(key(1), "shop", o); err == nil {
		t.Error("signed an override that could never be revoked")
	}
}

func second(_ *inspect.Override, _ bool, err error) error { return err }

// TestLaterKinds checks that an override of a later release, with an unknown kind or unknown
// fields, is kept and relayed byte for byte. This release can revoke it but not create it.
func TestLaterKinds(t *testing.T) {
	later := order()
	later.Kind, later.Endpoint = 200, ""
	if _, err := Sign(key(1), "shop", later); err == nil || !strings.Contains(err.Error(), "retries-off") {
		t.Errorf("signed: %v", err)
	}
	signed := forced(t, key(1), later, 9, 0xff, 0)
	b := NewStore("shop", []ed25519.PublicKey{public(1)})
	o, isNew, err := b.Take(now, signed)
	if err != nil || !isNew || o.Kind != later.Kind || o.Author != "ada" {
		t.Fatalf("%+v, %t, %v", o, isNew, err)
	}
	if held := b.Signed(); len(held) != 1 || !bytes.Equal(held[0], signed) || len(b.Active(now)) != 1 {
		t.Errorf("holds %x, want %x", held, signed)
	}
	if _, _, err := b.Take(now, append(bytes.Clone(signed), 0)); !is(err, BadSignature) && !is(err, Superseded) {
		t.Errorf("with a byte more: %v", err)
	}
	if _, isNew, err := b.Take(now, sign(t, key(1), o.Revocation("bob", "all is well", now))); err != nil || !isNew || len(b.Active(now)) != 0 {
		t.Errorf("revoked: %t, %v", isNew, err)
	}
	if _, _, err := b.Take(now, signed); !is(err, Superseded) {
		t.Errorf("replayed: %v", err)
	}
	none := order()
	none.ID, none.Version, none.Kind = NewID(), 1, 0
	if _, err := Sign(key(1), "shop", none.Revocation("bob", "all is well", now)); err == nil {
		t.Error("signed what has no kind")
	}
}

// TestExpires checks that an override is in force until it expires by the clock, even if the
// clock is set back.
func TestExpires(t *testing.T) {
	b := NewStore("shop", []ed25519.PublicKey{public(1)})
	signed := sign(t, key(1), order())
	if _, _, err := b.Take(now, signed); err != nil {
		t.Fatal(err)
	}
	end := now.Add(time.Hour)
	for _, tc := range []struct {
		at   time.Time
		want int
	}{{end.Add(-1), 1}, {end, 0}, {end.Add(Skew), 0}, {end.Add(-1), 1}, {end.Add(10 * time.Hour), 0}} {
		if b.Forget(tc.at); len(b.Active(tc.at)) != tc.want {
			t.Errorf("%v from the end %d are in force", tc.at.Sub(end), len(b.Active(tc.at)))
		}
	}
}

// TestEviction checks that ended overrides do not displace new ones, and that the most harmless of
// them are dropped first.
func TestEviction(t *testing.T) {
	b := NewStore("shop", []ed25519.PublicKey{public(1)})
	var first []byte
	for i := range MaxHeld + 10 {
		o := order()
		o.ID, o.Version, o.Service = NewID(), 1, fmt.Sprint("service-", i)
		at := now.Add(time.Duration(i) * time.Minute)
		revoked := sign(t, key(1), o.Revocation("ada", "done", at))
		if _, _, err := b.Take(at, revoked); err != nil {
			t.Fatalf("number %d: %v", i, err)
		}
		if i == 0 {
			first = revoked
		}
	}
	if len(b.held) != MaxHeld {
		t.Errorf("%d are held", len(b.held))
	}
	for _, e := range b.held {
		if bytes.Equal(e.signed, first) {
			t.Error("the one that ends first has not made way")
		}
	}
	if _, _, err := b.Take(now, sign(t, key(1), order())); err != nil {
		t.Errorf("an order: %v", err)
	}
}

// TestBounded checks that memory stays bounded however many overrides come and go.
func TestBounded(t *testing.T) {
	b := NewStore("shop", []ed25519.PublicKey{public(1)})
	at := now
	for range 4 {
		for i := range MaxHeld {
			o := order()
			o.Service, o.Issued, o.Expires = fmt.Sprint("service-", i), at, at.Add(time.Minute)
			if _, _, err := b.Take(at, sign(t, key(1), o)); err != nil {
				t.Fatalf("number %d: %v", i, err)
			}
		}
		if at = at.Add(10 * time.Minute); len(b.Active(at)) != 0 {
			t.Fatal("in force for ever")
		}
		if b.Forget(at); len(b.held) > MaxHeld || len(b.Signed()) > 2*MaxHeld {
			t.Fatalf("%d are held", len(b.held))
		}
	}
}

// TestPaced checks that only a few signatures are verified per second, however many overrides are
// gossiped, and that gossip works again afterwards. The other sources work throughout.
func TestPaced(t *testing.T) {
	b := NewStore("shop", []ed25519.PublicKey{public(1)})
	forged := sign(t, key(1), order())
	for i := range uint64(10_000) {
		x := bytes.Clone(forged)
		binary.BigEndian.PutUint64(x[keyIDSize:], i)
		_, _, _ = b.Take(now, x)
	}
	if n := b.Refused(); n[BadSignature] > 2*MaxHeld || n[BadSignature]+n[Paced] != 10_000 {
		t.Errorf("counted %v", n)
	}
	if _, _, err := b.Take(now, forged); !is(err, Paced) {
		t.Errorf("gossiped meanwhile: %v", err)
	}
	if _, isNew, err := b.Accept(now, sign(t, key(1), order()), Placed); !isNew || err != nil {
		t.Errorf("placed meanwhile: %v", err)
	}
	if _, isNew, err := b.Accept(now, sign(t, key(1), order()), Exchanged); !isNew || err != nil {
		t.Errorf("out of another member's state: %v", err)
	}
	if _, _, err := b.Take(now.Add(time.Second), forged); err != nil {
		t.Error(err)
	}
}

// TestAnySequence checks that members which have received the same overrides, any number of times
// and in any sequence, hold the same ones (guarantee G8).
func TestAnySequence(t *testing.T) {
	ids := []string{NewID(), NewID()}
	property.Check(t, func(t *rapid.T) {
		var said [][]byte
		for range rapid.IntRange(1, 6).Draw(t, "orders") {
			o := order()
			o.ID, o.Version = rapid.SampledFrom(ids).Draw(t, "ID"), rapid.Uint64Range(1, 3).Draw(t, "version")
			o.Kind = rapid.SampledFrom([]inspect.OverrideKind{inspect.Freeze, inspect.ForceOpen}).Draw(t, "kind")
			o.Expires = now.Add(time.Duration(rapid.IntRange(-30, 60).Draw(t, "minutes")) * time.Minute)
			o.Issued = now.Add(-time.Hour)
			if rapid.Bool().Draw(t, "revoked") {
				o = o.Revocation("bob", "all is well", o.Issued)
			}
			signed, err := Sign(key(rapid.Byte().Draw(t, "key")%2), "shop", o)
			if err != nil {
				t.Fatal(err)
			}
			said = append(said, signed)
		}
		var first map[string][]byte
		for range 3 {
			b := NewStore("shop", []ed25519.PublicKey{public(0), public(1)})
			for _, x := range rapid.Permutation(append(said, said[0])).Draw(t, "sequence") {
				_, _, _ = b.Take(now, x)
			}
			holds := map[string][]byte{}
			for id, e := range b.held {
				holds[id] = e.signed
			}
			if first == nil {
				first = holds
			}
			if !reflect.DeepEqual(first, holds) {
				t.Fatalf("%x\n%x", first, holds)
			}
		}
	})
}

func TestSignReportsEveryProblem(t *testing.T) {
	_, err := Sign(key(1), "shop", inspect.Override{Kind: inspect.Drain, Reason: "a\nb", Issued: now, Expires: now})
	if err == nil {
		t.Fatal("signed")
	}
	for _, part := range []string{"Service", "Endpoint", "Author", "Reason", "Expires"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%s is not named in: %v", part, err)
		}
	}
	if _, err := Sign(key(1)[:10], "shop", order()); err == nil {
		t.Error("signed with a part of a key")
	}
}

// FuzzTake checks that nothing is accepted which no operator's key has signed, and that nothing
// panics.
func FuzzTake(f *testing.F) {
	o := order()
	o.ID, o.Version = strings.Repeat("0f", 16), 1 // the same in every process
	f.Add(sign(f, key(1), o))
	genuine := sign(f, key(2), o)
	f.Add(genuine)
	f.Fuzz(func(t *testing.T, signed []byte) {
		b := NewStore("shop", []ed25519.PublicKey{public(2)})
		if o, _, err := b.Take(now, signed); err == nil && !bytes.Equal(signed, genuine) {
			t.Fatalf("took %+v", o)
		}
	})
}
