package override

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/tokenbucket"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// MaxHeld is the number of active overrides that a member keeps. It keeps the same number of ended
// ones, because an older version of these could still be replayed.
const MaxHeld = 256

// verificationsPerSecond limits the signature checks of gossiped overrides, after a burst of as
// many as a member can hold. A check is expensive, and anyone with the gossip key can send any
// number of overrides.
const verificationsPerSecond = 50

// Refusal is the reason why an override was refused.
type Refusal uint8

// The reasons to refuse an override.
const (
	Malformed    Refusal = iota // cannot be decoded
	NoOperators                 // this member has no operator keys
	UnknownKey                  // signed with a key that is not configured for an operator
	BadSignature                // altered, made for another cluster, or not signed with that key
	Expired                     // past its expiry time
	FromFuture                  // issued more than a minute in the future
	TooLong                     // valid for more than a day
	Superseded                  // revoked, or replaced by a newer version
	Full                        // there are too many overrides
	Paced                       // not verified, because too many were gossiped in a short time
)

// NumRefusals is the number of refusals.
const NumRefusals = int(Paced) + 1

var refusals = [NumRefusals]struct{ name, text string }{
	{"malformed", "it cannot be read"},
	{"no-operators", "this member has no operator keys configured"},
	{"unknown-key", "it is signed with a key that is not configured for an operator"},
	{"bad-signature", "its signature is wrong: it was altered, or is for another cluster"},
	{"expired", "it has expired"},
	{"from-future", "it was issued more than a minute from now; compare the clocks"},
	{"too-long", "it is to be in force for more than a day"},
	{"superseded", "a newer version of it is known, or it was revoked"},
	{"full", "there are too many overrides"},
	{"paced", "too many came from other members within a short while, so it was not checked; members exchange it again"},
}

// String returns the refusal's name, which is suitable as a metric attribute.
func (r Refusal) String() string { return refusals[r].name }

// Error is the type of every error that Accept returns.
type Error struct {
	Refusal Refusal // the reason
}

func (e *Error) Error() string { return "override refused: " + refusals[e.Refusal].text }

// Store holds the overrides that a member knows. It is not safe for concurrent use.
type Store struct {
	cluster       string
	keys          map[keyID]ed25519.PublicKey
	held          map[string]entry // by ID
	verifications *tokenbucket.Bucket
	refused       [NumRefusals]uint64
}

type entry struct {
	override *inspect.Override
	signed   []byte
	until    time.Time // after this no version can be in force, even with the maximum clock skew
}

// ended reports whether the override has expired or been revoked.
func (e *entry) ended(now time.Time) bool {
	return e.override.Revoked || !now.Before(e.override.Expires)
}

// NewStore returns a store for a cluster. It accepts overrides that are signed with one of the
// given keys.
func NewStore(cluster string, operators []ed25519.PublicKey) *Store {
	b := &Store{
		cluster: cluster, held: map[string]entry{},
		verifications: tokenbucket.New(verificationsPerSecond, 2*MaxHeld),
	}
	b.SetOperators(operators)
	return b
}

// SetOperators replaces the operator keys, and drops the overrides that were signed with other
// keys.
func (b *Store) SetOperators(operators []ed25519.PublicKey) {
	b.keys = map[keyID]ed25519.PublicKey{}
	for _, key := range operators {
		b.keys[idOf(key)] = slices.Clone(key)
	}
	maps.DeleteFunc(b.held, func(_ string, e entry) bool {
		_, ok := b.keys[keyID(e.signed[:keyIDSize])]
		return !ok
	})
}

// Source says how an override has reached this member.
type Source uint8

const (
	// Gossiped overrides can come from any member, so their verification is rate-limited. During a
	// flood of forgeries most are refused as Paced without a check, and a genuine override has to
	// arrive from another Source.
	Gossiped Source = iota

	// Exchanged overrides come from another member's full state. The caller must stop reading a
	// state after a BadSignature: members hold only verified overrides, so the sender is not a
	// genuine member. Each forged state then costs one check, which is cheaper than receiving it.
	Exchanged

	// Placed overrides come directly from their operator, whose request costs as much to receive as
	// the signature does to verify. An expired one is not kept: the operator is told that it was
	// refused, so members whose clocks are behind must not get it from here and obey it.
	Placed
)

// Take is Accept for an override that was Gossiped.
func (b *Store) Take(now time.Time, signed []byte) (o *inspect.Override, isNew bool, err error) {
	return b.Accept(now, signed, Gossiped)
}

// refuse counts a refusal, and returns its error.
func (b *Store) refuse(r Refusal) error {
	b.refused[r]++
	return &Error{r}
}

// Accept verifies a signed override and stores it. If isNew is true, the caller must relay the
// override to other members; otherwise the store already held it. Every error is an *Error.
func (b *Store) Accept(now time.Time, signed []byte, source Source) (o *inspect.Override, isNew bool, err error) {
	if len(signed) <= overhead || len(signed) > MaxSigned {
		return nil, false, b.refuse(Malformed)
	}
	if o, err = wire.DecodeOverrideBody(signed[overhead:]); err != nil {
		return nil, false, b.refuse(Malformed)
	}
	was, known := b.held[o.ID]
	if known && bytes.Equal(was.signed, signed) {
		return was.override, false, nil
	}
	id := keyID(signed[:keyIDSize])
	key, ok := b.keys[id]
	switch {
	case len(b.keys) == 0:
		return nil, false, b.refuse(NoOperators)
	case !ok:
		return nil, false, b.refuse(UnknownKey)
	case o.Expires.Sub(o.Issued) > MaxLife:
		return nil, false, b.refuse(TooLong)
	case check(o, false) != nil: // Sign would not have signed it
		return nil, false, b.refuse(Malformed)
	case o.Issued.After(now.Add(Skew)):
		return nil, false, b.refuse(FromFuture)
	case known && !newer(o, signed, was):
		return nil, false, b.refuse(Superseded)
	case now.After(o.Issued.Add(MaxLife + Skew)): // expired, whatever its signature
		return nil, false, b.refuse(Expired)
	}
	if source == Gossiped {
		allowed := b.verifications.AllowN(now, 1)
		if !allowed {
			return nil, false, b.refuse(Paced)
		}
	}
	if !ed25519.Verify(key, signedText(b.cluster, signed[overhead:]), signed[keyIDSize:overhead]) {
		return nil, false, b.refuse(BadSignature)
	}
	o.Key = hex.EncodeToString(id[:])
	e := entry{o, bytes.Clone(signed), o.Issued.Add(MaxLife + Skew)}
	if known && was.until.After(e.until) {
		e.until = was.until
	}
	over := e.ended(now)
	if over && !o.Revoked && source == Placed {
		return nil, false, b.refuse(Expired)
	}
	if !known {
		reserved := b.reserve(now, over)
		if !reserved {
			return nil, false, b.refuse(Full)
		}
	}
	b.held[o.ID] = e
	if over && !o.Revoked { // stored anyway, so that older versions are refused
		return nil, false, b.refuse(Expired)
	}
	return o, true, nil
}

// reserve makes space for one more override, and reports whether it could. An override that is over
// may evict another ended one. Active overrides are never evicted, so a new active one may not fit.
func (b *Store) reserve(now time.Time, over bool) bool {
	if over {
		b.trim(now, MaxHeld-1)
		return true
	}
	return len(b.Active(now)) < MaxHeld
}

// trim keeps at most limit ended overrides. It first drops those whose older versions can be
// replayed for the shortest time.
func (b *Store) trim(now time.Time, limit int) {
	var ended []entry
	for _, e := range b.held {
		if e.ended(now) {
			ended = append(ended, e)
		}
	}
	if len(ended) <= limit {
		return
	}
	slices.SortFunc(ended, func(a, b entry) int {
		return cmp.Or(a.until.Compare(b.until), strings.Compare(a.override.ID, b.override.ID))
	})
	for _, e := range ended[:len(ended)-limit] {
		delete(b.held, e.override.ID)
	}
}

// newer reports whether o replaces the entry. The ordering is total, so all members end up with the
// same override, whichever they receive first.
func newer(o *inspect.Override, signed []byte, was entry) bool {
	switch {
	case o.Version != was.override.Version:
		return o.Version > was.override.Version
	case o.Revoked != was.override.Revoked:
		return o.Revoked
	}
	return bytes.Compare(signed, was.signed) > 0
}

// Forget drops every override of which no version can be in force any more, and limits the
// remaining ended ones to MaxHeld.
func (b *Store) Forget(now time.Time) {
	maps.DeleteFunc(b.held, func(_ string, e entry) bool { return now.After(e.until) })
	b.trim(now, MaxHeld)
}

// Active returns the overrides in force, most recently issued first.
func (b *Store) Active(now time.Time) []*inspect.Override {
	var all []*inspect.Override
	for _, e := range b.held {
		if !e.ended(now) {
			all = append(all, e.override)
		}
	}
	slices.SortFunc(all, func(a, b *inspect.Override) int {
		return cmp.Or(b.Issued.Compare(a.Issued), strings.Compare(a.ID, b.ID))
	})
	return all
}

// Signed returns all overrides in their signed form, for a joining member. It includes ended ones,
// so that an older version cannot be replayed to the new member.
func (b *Store) Signed() [][]byte {
	all := make([][]byte, 0, len(b.held))
	for _, e := range b.held {
		all = append(all, e.signed)
	}
	return all
}

// Refused returns how many overrides were refused, by Refusal.
func (b *Store) Refused() [NumRefusals]uint64 { return b.refused }
