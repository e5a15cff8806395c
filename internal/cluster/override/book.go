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

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// MaxHeld is the number of overrides in force that a member keeps. It keeps as many more that
// have ended, because an older version of one of these could still be replayed.
const MaxHeld = 256

// looksPerSecond limits how many signatures of gossiped overrides are checked, after a burst of as many
// as a member can hold. One check takes about 80 us, and whoever has the gossip key can send any number.
const looksPerSecond = 50

// Refusal is the reason why an override was refused.
type Refusal uint8

// The reasons to refuse an override.
const (
	Malformed    Refusal = iota // cannot be read
	NoOperators                 // this member has no operator keys
	UnknownKey                  // signed with a key that is not configured for an operator
	BadSignature                // altered, made for another cluster, or not signed with that key
	Expired                     // it has expired
	FromFuture                  // issued more than a minute from now
	TooLong                     // in force for more than a day
	Superseded                  // revoked, or replaced by a newer version
	Full                        // there are too many overrides
	Paced                       // too many were gossiped within a short time to check them all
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

// String returns the refusal's name, which is fit for a metric attribute.
func (r Refusal) String() string { return refusals[r].name }

// Error is the type of every error of Accept.
type Error struct {
	Refusal Refusal // why
}

func (e *Error) Error() string { return "override refused: " + refusals[e.Refusal].text }

// Book holds the overrides that a member knows. It is not safe for concurrent use.
type Book struct {
	cluster string
	keys    map[keyID]ed25519.PublicKey
	held    map[string]entry // by ID
	looks   *rate.Limiter
	refused [NumRefusals]uint64
}

type entry struct {
	order  *model.Override
	signed []byte
	until  time.Time // after this no version of it can be in force, however far the clocks differ
}

// ended reports whether the override has expired or been revoked.
func (e *entry) ended(now time.Time) bool { return e.order.Revoked || !now.Before(e.order.Expires) }

// NewBook returns a book for a cluster. It accepts overrides that are signed with one of the
// given keys.
func NewBook(cluster string, operators []ed25519.PublicKey) *Book {
	b := &Book{
		cluster: cluster, held: map[string]entry{},
		looks: rate.NewLimiter(looksPerSecond, 2*MaxHeld),
	}
	b.SetOperators(operators)
	return b
}

// SetOperators replaces the keys, and drops the overrides that are signed with others.
func (b *Book) SetOperators(operators []ed25519.PublicKey) {
	b.keys = map[keyID]ed25519.PublicKey{}
	for _, key := range operators {
		b.keys[idOf(key)] = slices.Clone(key)
	}
	maps.DeleteFunc(b.held, func(_ string, e entry) bool {
		_, ok := b.keys[keyID(e.signed[:keyIDSize])]
		return !ok
	})
}

// Way is how an override has come.
type Way uint8

const (
	// Gossiped overrides come from anybody. So while somebody floods the members with forged ones, most are refused as Paced without a
	// look, and a genuine one has to come another way.
	Gossiped Way = iota

	// Exchanged overrides are out of another member's full state. The caller must not read on in a state in which one has a
	// BadSignature: members hold only what they have checked, so the sender is none. Then each forged state costs one check, which is
	// less than to receive it.
	Exchanged

	// Placed overrides come from their operator, whose request costs as much to receive as the signature to check. One that has expired
	// is not kept: the operator is told that it was refused, so members whose clocks are behind must not get it from here and obey it.
	Placed
)

// Take is Accept for an override that was Gossiped.
func (b *Book) Take(now time.Time, signed []byte) (o *model.Override, news bool, err error) {
	return b.Accept(now, signed, Gossiped)
}

// refuse counts a refusal, and returns its error.
func (b *Book) refuse(r Refusal) error {
	b.refused[r]++
	return &Error{r}
}

// Accept checks a signed override, and keeps it. If news is true the override must be passed on to other members; otherwise the book
// held it already. Every error is an *Error.
func (b *Book) Accept(now time.Time, signed []byte, came Way) (o *model.Override, news bool, err error) {
	if len(signed) <= overhead || len(signed) > MaxSigned {
		return nil, false, b.refuse(Malformed)
	}
	if o, err = wire.DecodeOrder(signed[overhead:]); err != nil {
		return nil, false, b.refuse(Malformed)
	}
	was, known := b.held[o.ID]
	if known && bytes.Equal(was.signed, signed) {
		return was.order, false, nil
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
	case came == Gossiped && !b.looks.AllowN(now, 1):
		return nil, false, b.refuse(Paced)
	case !ed25519.Verify(key, text(b.cluster, signed[overhead:]), signed[keyIDSize:overhead]):
		return nil, false, b.refuse(BadSignature)
	}
	o.Key = hex.EncodeToString(id[:])
	e := entry{o, bytes.Clone(signed), o.Issued.Add(MaxLife + Skew)}
	if known && was.until.After(e.until) {
		e.until = was.until
	}
	over := e.ended(now)
	if over && !o.Revoked && came == Placed {
		return nil, false, b.refuse(Expired)
	}
	if !known && !b.room(now, over) {
		return nil, false, b.refuse(Full)
	}
	b.held[o.ID] = e
	if over && !o.Revoked { // kept, so that older versions are refused
		return nil, false, b.refuse(Expired)
	}
	return o, true, nil
}

// room makes room for one more override. over says that it has ended: then it replaces another
// one that has. Overrides in force are never replaced, so for these there may be no room.
func (b *Book) room(now time.Time, over bool) bool {
	if over {
		b.trim(now, MaxHeld-1)
		return true
	}
	return len(b.Active(now)) < MaxHeld
}

// trim keeps at most so many overrides that have ended. It drops those first whose older
// versions soonest cannot be in force any more.
func (b *Book) trim(now time.Time, most int) {
	var ended []entry
	for _, e := range b.held {
		if e.ended(now) {
			ended = append(ended, e)
		}
	}
	if len(ended) <= most {
		return
	}
	slices.SortFunc(ended, func(a, b entry) int {
		return cmp.Or(a.until.Compare(b.until), strings.Compare(a.order.ID, b.order.ID))
	})
	for _, e := range ended[:len(ended)-most] {
		delete(b.held, e.order.ID)
	}
}

// newer reports whether o replaces the entry. It is a total order, so that all members end up
// with the same override, whichever they hear first.
func newer(o *model.Override, signed []byte, was entry) bool {
	switch {
	case o.Version != was.order.Version:
		return o.Version > was.order.Version
	case o.Revoked != was.order.Revoked:
		return o.Revoked
	}
	return bytes.Compare(signed, was.signed) > 0
}

// Forget drops every override of which no version can be in force any more and, of the others
// that have ended, all beyond MaxHeld.
func (b *Book) Forget(now time.Time) {
	maps.DeleteFunc(b.held, func(_ string, e entry) bool { return now.After(e.until) })
	b.trim(now, MaxHeld)
}

// Active returns the overrides in force, the latest issued first.
func (b *Book) Active(now time.Time) []*model.Override {
	var all []*model.Override
	for _, e := range b.held {
		if !e.ended(now) {
			all = append(all, e.order)
		}
	}
	slices.SortFunc(all, func(a, b *model.Override) int {
		return cmp.Or(b.Issued.Compare(a.Issued), strings.Compare(a.ID, b.ID))
	})
	return all
}

// Signed returns all overrides in their signed form, for a member that joins. It includes those
// that have ended, so that nobody can replay an older version to the new member.
func (b *Book) Signed() [][]byte {
	all := make([][]byte, 0, len(b.held))
	for _, e := range b.held {
		all = append(all, e.signed)
	}
	return all
}

// Refused returns how many overrides were refused, by Refusal.
func (b *Book) Refused() [NumRefusals]uint64 { return b.refused }
