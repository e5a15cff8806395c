package inspect

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Override is an operator's instruction to all members about a service or one of its endpoints. It takes
// precedence over the cluster and the local breakers until it expires or is revoked, but never allows more retries
// than the budget has tokens for. It must not be modified once it is in force.
//
// Members keep overrides in memory only. They remember a revocation for a day, so that the revoked
// override cannot be replayed. If all members stop at the same time, they forget both, and a saved
// copy of a revoked override can be placed again until it expires. Give overrides a short lifetime
// for that reason.
type Override struct {
	ID       string       `json:"id"`                 // 32 hexadecimal digits
	Version  uint64       `json:"version"`            // the highest version of an ID applies
	Kind     OverrideKind `json:"kind"`               // what the override does
	Service  string       `json:"service"`            // the service that it applies to
	Endpoint string       `json:"endpoint,omitempty"` // the endpoint; "" for the whole service
	Author   string       `json:"author"`             // who issued it; named in the errors of refused calls
	Reason   string       `json:"reason"`             // the author's explanation
	Issued   time.Time    `json:"issued"`             // when it was issued
	Expires  time.Time    `json:"expires"`            // when it ends, at most a day after Issued
	Revoked  bool         `json:"revoked,omitempty"`  // it was ended before it expired
	Key      string       `json:"key,omitempty"`      // hash prefix of the signing key, set by the receiving member
}

// String returns the override's kind, author, expiry and reason.
func (o Override) String() string {
	author := strings.Trim(strconv.Quote(o.Author), `"`) // escapes unprintable characters
	return fmt.Sprintf("%s by %s until %s: %q", o.Kind, author, o.Expires.UTC().Format(time.RFC3339), o.Reason)
}

// MaxOverrideLife is the longest time for which an override can be in force.
const MaxOverrideLife = 24 * time.Hour

// Revocation returns a new version of o that ends it before it expires. The result must be signed.
// Members keep it for as long as any version of o could be in force.
func (o Override) Revocation(author, reason string, now time.Time) Override {
	if o.Version < math.MaxUint64 {
		o.Version++
	}
	o.Author = author
	o.Reason = reason
	o.Revoked = true
	o.Issued, o.Expires = now, now.Add(MaxOverrideLife)
	return o
}

// OverrideKind is what an override does.
type OverrideKind uint8

// The kinds of override. Their numbers are part of the signed format, so new kinds are added at the end.
const (
	Freeze      OverrideKind = iota + 1 // the current restrictions stay, whatever members observe
	ForceClosed                         // every first attempt is sent, and retries as the budget allows
	ForceOpen                           // nothing is sent
	Drain                               // calls move to the other endpoints over several seconds
	Prefer                              // the first attempts of all members move to this endpoint over several seconds
	RetriesOff                          // no retries
	LocalRules                          // members follow local rules only, in shadow mode
)

// kindNames has the name of each kind that this build knows.
var kindNames = [...]string{
	Freeze: "freeze", ForceClosed: "force-closed", ForceOpen: "force-open", Drain: "drain", Prefer: "prefer",
	RetriesOff: "retries-off", LocalRules: "local-rules",
}

// Known reports whether this process supports overrides of this kind. Overrides of a kind that a
// later release has added are stored and forwarded like any other, but have no effect here.
func (k OverrideKind) Known() bool { return k > 0 && int(k) < len(kindNames) }

// laterKind is the prefix that precedes the number of a kind without a name.
const laterKind = "kind-"

// String returns the kind's name. For a kind that this build does not know, it returns the same as
// Number.
func (k OverrideKind) String() string {
	switch {
	case k == 0:
		return "unknown"
	case !k.Known():
		return k.Number()
	}
	return kindNames[k]
}

// Number returns the numeric form of the kind, such as "kind-7", which every release can parse
// whether or not it knows the kind.
func (k OverrideKind) Number() string { return laterKind + strconv.Itoa(int(k)) }

// MarshalText encodes the kind as String does.
func (k OverrideKind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText decodes the name of a kind, or its numeric form (see Number). For any other text it
// returns an error that lists the names of all kinds.
func (k *OverrideKind) UnmarshalText(b []byte) error {
	if n, ok := strings.CutPrefix(string(b), laterKind); ok {
		if i, err := strconv.ParseUint(n, 10, 8); err == nil && i > 0 {
			*k = OverrideKind(i)
			return nil
		}
	}
	if i := slices.Index(kindNames[:], string(b)); i > 0 {
		*k = OverrideKind(i)
		return nil
	}
	return fmt.Errorf("unknown kind of override %q; the kinds are %s", b, strings.Join(kindNames[1:], ", "))
}

// UnmarshalJSON is like UnmarshalText, but decodes unknown text as 0, which is not a valid kind.
// This keeps the documents of later releases readable.
func (k *OverrideKind) UnmarshalJSON(b []byte) error {
	var text string
	if err := json.Unmarshal(b, &text); err != nil {
		return err
	}
	if k.UnmarshalText([]byte(text)) != nil {
		*k = 0
	}
	return nil
}
